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
  /// The users who have a key.
  var owners: Set<String> = []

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

  /// Returns the limits in a user's record, completed by the defaults of a team.
  func limits(ofUser name: String, in team: String?) -> Limits {
    (users[name]?.limits ?? Limits()).completed(by: team.flatMap { teams[$0]?.defaults })
  }
}
