import ServiceKit

/// The contents of the API keys file: who may use the gateway, and with which limits.
///
/// `docs/reference/cortex-api.md` describes the format. The file has only the SHA-256 hash of each
/// key. A fast hash is enough because keys, unlike passwords, have at least 128 random bits.
struct APIKeys: Sendable {
  /// The start of every key that `cortex-api keys` creates.
  static let prefix = "sk-cortex-"
  static let maximumBytes = 8 << 20
  static let maximumKeys = 10_000
  /// Longer keys are rejected without hashing them.
  static let maximumKeyLength = 1024

  /// The entries in file order.
  let all: [APIKey]
  /// The grants of users whom a service mesh identifies, by name.
  let userTools: [String: Set<ToolGrant>]
  private let keysByHash: [SHA256Hash: APIKey]

  /// - Parameter hasPrices: Whether a price table is configured, which money budgets need.
  /// - Throws: Every problem in the file. No entry of an invalid file is used.
  init(parsing bytes: [UInt8], hasPrices: Bool = true) throws(ConfigurationError) {
    (keysByHash, userTools) = try APIKeysReader.read(bytes, hasPrices: hasPrices)
    all = keysByHash.values.sorted { $0.entryNumber < $1.entryNumber }
  }

  /// Returns the entry for a key, even if it has expired.
  ///
  /// The lookup leaks nothing through timing: it compares hashes, which an attacker cannot steer
  /// toward a match byte by byte.
  func find(_ key: String) -> APIKey? {
    guard !key.isEmpty, key.utf8.count <= Self.maximumKeyLength else { return nil }
    return keysByHash[SHA256Hash(of: key)]
  }

  subscript(hash: SHA256Hash) -> APIKey? { keysByHash[hash] }
}
