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
    /// How long its members' personal keys last. Nil unless it allows them.
    let personalKeyDays: Int?
  }

  /// The record of one person or program, however it is identified.
  struct User: Sendable {
    var team: String?
    var limits = Limits()

    /// Returns this record, with each missing field taken from `other`.
    func completed(by other: User) -> User {
      User(team: team ?? other.team, limits: limits.completed(by: other.limits))
    }
  }

  static let empty = APIKeys()
  /// The start of every key that `cortex-api keys` creates.
  static let prefix = "sk-cortex-"
  /// The newest format that this gateway reads. A file without `version` has the first.
  static let version = 1
  static let maximumBytes = 8 << 20
  static let maximumKeys = 10_000
  /// Longer keys are rejected without hashing them.
  static let maximumKeyLength = 1024

  /// Differs between two versions of the file.
  let revision = RandomID()
  var teams: [String: Team] = [:]
  var users: [String: User] = [:]
  /// The records for patterns of users, the longest pattern first.
  var patterns: [(pattern: UserPattern, record: User)] = []
  var keys: [SHA256Hash: APIKey] = [:]
  /// The owners of `keys`.
  var owners: Set<String> = []
  var blocked = BlockList()
  /// The team of everyone whose record and token name none. It admits only a token that names it.
  var defaultTeam: String?
  /// What the names of the further issuers' users start with.
  var userPrefixes: [String] = []
  /// The addresses that the file spells with capitals.
  var capitalizedAddresses: Set<String> = []
  /// The users who have several entries, with different spellings.
  var mergedUsers: Set<String> = []

  /// The keys in file order.
  var all: [APIKey] { keys.values.sorted { $0.entryNumber < $1.entryNumber } }

  /// Returns the entry for a key, even if it has expired.
  ///
  /// The lookup leaks nothing through timing: it compares hashes, which an attacker cannot steer
  /// toward a match byte by byte.
  func find(_ key: String) -> APIKey? { Self.hash(of: key).flatMap { keys[$0] } }

  /// Returns nil for a text that cannot be a key.
  static func hash(of key: String) -> SHA256Hash? {
    key.isEmpty || key.utf8.count > maximumKeyLength ? nil : SHA256Hash(of: key)
  }

  var allowsPersonalKeys: Bool { teams.values.contains { $0.personalKeyDays != nil } }

  /// Returns how long the personal keys of a team's members last.
  ///
  /// - Throws: Status 403 unless the team allows them.
  func personalKeyDays(of team: String?) throws(APIError) -> Int {
    if let team, let days = teams[team]?.personalKeyDays { return days }
    throw .forbidden(
      (team.map { "The team \($0) does not allow personal keys. " } ?? "Personal keys need a team. ")
        + "The operator can allow them with `cortex-api keys team NAME --personal-keys`.")
  }

  /// Returns a user's own record, completed by those of the patterns that match; nil if there is neither.
  ///
  /// A pattern matches only the users of one issuer, so that no other issuer can claim an address in its domain.
  func record(of name: String) -> User? {
    var record = users[name]
    for (pattern, other) in patterns
    where pattern.matches(name) && userPrefix(of: pattern.text) == userPrefix(of: name) {
      record = record?.completed(by: other) ?? other
    }
    return record
  }

  /// Whether the operator has named a token's user: by a record, a pattern, or a team that the token has.
  func admits(_ user: SignedInUser) -> Bool { admits(user.name, claiming: user.teams) }

  func admits(_ name: String, claiming groups: [String]?) -> Bool {
    groups?.contains { teams[$0] != nil } == true || record(of: name) != nil
  }

  /// Returns a person's team: that of their record, else that of their latest token, else the default team.
  ///
  /// - Parameter claimed: The groups of that token. Of those that are teams, the alphabetically first counts, and
  ///   the default team comes last. Nil unless tokens name teams.
  /// - Returns: Nil only if this file has no teams.
  /// - Throws: Status 403 for anyone else.
  func team(of name: String, claimed: [String]?) throws(APIError) -> String? {
    if let team = record(of: name)?.team { return team }
    let named = claimed?.filter { teams[$0] != nil && $0 != defaultTeam }
      .min { ($0.lowercased(), $0) < ($1.lowercased(), $1) }
    if let team = named ?? defaultTeam { return team }
    if teams.isEmpty { return nil }
    throw .forbidden(
      "Your team is not known. "
        + (claimed == nil ? "" : "Make one request with a token that names it. ")
        + "The operator can set that of \(name) with `cortex-api keys user`, or add a team or a "
        + "default team with `cortex-api keys team`.")
  }

  /// Whether a user is refused unless a token names their team.
  func lacksTeam(_ name: String) -> Bool {
    !teams.isEmpty && record(of: name)?.team ?? defaultTeam == nil
  }

  /// Returns the limits in a user's record, completed by the defaults of a team.
  func limits(ofUser name: String, in team: String?) -> Limits {
    (record(of: name)?.limits ?? Limits()).completed(by: team.flatMap { teams[$0]?.defaults })
  }

  /// Returns the prefix of the further issuer to which a name belongs, or nil for any other name.
  func userPrefix(of name: String) -> String? {
    userPrefixes.first { name.utf8.starts(with: $0.utf8) }
  }
}
