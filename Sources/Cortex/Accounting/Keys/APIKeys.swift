import Core
import LLMProtocols

/// The contents of the API keys file: who may use the gateway, and with which limits.
///
/// `docs/reference/cortex-api.md` describes the format. The file has only the SHA-256 hash of each
/// key. A fast hash is enough because keys, unlike passwords, have at least 128 random bits.
struct APIKeys: Sendable {
  struct Team: Sendable {
    /// The budget that its members share.
    let budget: MoneyBudget
    /// The limits of a member whose record has none.
    let defaults: Limits
  }

  /// The record of one person or program, however it is identified.
  struct User: Sendable {
    var team: String?
    var limits = Limits()
  }

  static let empty = APIKeys()
  /// The start of every key that `cortex-api keys` creates.
  static let prefix = "sk-cortex-"
  static let maximumBytes = 8 << 20
  static let maximumKeys = 10_000
  /// Longer keys are rejected without hashing them.
  static let maximumKeyLength = 1024

  var teams: [String: Team] = [:]
  var users: [String: User] = [:]
  var keys: [SHA256Hash: APIKey] = [:]
  /// The names of the blocked users, in lower case.
  var blocked: Set<String> = []
  /// The team of everyone whose record and token name none.
  var defaultTeam: String?

  /// The keys in file order.
  var all: [APIKey] { keys.values.sorted { $0.entryNumber < $1.entryNumber } }

  /// Returns the entry for a key, even if it has expired.
  ///
  /// The lookup leaks nothing through timing: it compares hashes, which an attacker cannot steer
  /// toward a match byte by byte.
  func find(_ key: String) -> APIKey? {
    guard !key.isEmpty, key.utf8.count <= Self.maximumKeyLength else { return nil }
    return keys[SHA256Hash(of: key)]
  }

  /// Returns a person's team: that of their record, else that of their latest token, else the default team.
  ///
  /// - Parameter claimed: The teams of that token, in alphabetical order. Nil unless tokens name teams.
  /// - Returns: Nil only if neither this file nor tokens name teams.
  /// - Throws: Status 403 for anyone else, and if the token names only teams that this file lacks.
  func team(of name: String, claimed: [String]?) throws(APIError) -> String? {
    if let team = users[name]?.team { return team }
    if let claimed, let last = claimed.last {
      if let team = claimed.first(where: { teams[$0] != nil }) { return team }
      let found =
        last == SignedInUser.invalidTeam
        ? "Its claim for teams is no name or list of names, or the issuer has left it out for its size"
        : "It names \"\(last.oneLine())\""
          + (claimed.count > 1 ? " and \(claimed.count - 1) more" : "")
      throw .forbidden(
        "Your token names no team that is known here. \(found). The operator can add a team with "
          + "`cortex-api keys team`, or set that of \(name) with `cortex-api keys user`.")
    }
    guard defaultTeam == nil, claimed != nil || !teams.isEmpty else { return defaultTeam }
    throw .forbidden(
      "Your team is not known. "
        + (claimed == nil ? "" : "Make one request with a token that names it. ")
        + "The operator can set that of \(name) with `cortex-api keys user`, or name a default team."
    )
  }

  /// Whether a user is refused unless a token names their team.
  func lacksTeam(_ name: String) -> Bool {
    !teams.isEmpty && users[name]?.team ?? defaultTeam == nil
  }

  /// Returns the limits in a user's record, completed by the defaults of a team.
  func limits(ofUser name: String, in team: String?) -> Limits {
    (users[name]?.limits ?? Limits()).completed(by: team.flatMap { teams[$0]?.defaults })
  }
}
