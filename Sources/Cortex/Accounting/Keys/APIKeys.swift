package import ServiceKit

/// The contents of the API keys file: who may use the gateway, and with which limits.
///
/// The file is a JSON object with an array `keys`. Each entry has these fields:
/// - `sha256`: The key's hash in hexadecimal (`printf %s "$KEY" | sha256sum`), so that the file
///   holds no secret. A fast hash is enough because keys, unlike passwords, have at least 128
///   random bits.
/// - `owner`: The user's name.
/// - `token_limit` (optional): Tokens per interval, in a budget for this key alone.
/// - `budget`, `budget_period` (optional): Money per `day` or `month`, for this key alone.
/// - `models` (optional): The allowed models. A trailing `*` matches any suffix.
/// - `expires` (optional): The last valid day, or a timestamp, in UTC.
package struct APIKeys: Sendable {
  package static let maximumBytes = 8 << 20
  static let maximumKeys = 10_000
  /// Longer keys are rejected without hashing them.
  static let maximumKeyLength = 1024

  /// The entries in file order.
  let all: [APIKey]
  private let keysByHash: [SHA256Hash: APIKey]

  /// - Parameter hasPrices: Whether a price table is configured, which money budgets need.
  /// - Throws: Every problem in the file. No entry of an invalid file is used.
  package init(parsing bytes: [UInt8], hasPrices: Bool = true) throws(ConfigurationError) {
    keysByHash = try APIKeysReader.read(bytes, hasPrices: hasPrices)
    all = keysByHash.values.sorted { $0.entryNumber < $1.entryNumber }
  }

  /// Returns the entry for a key, even if it has expired.
  ///
  /// The lookup leaks nothing through timing: it compares hashes, which an attacker cannot steer
  /// toward a match byte by byte.
  package func find(_ key: String) -> APIKey? {
    guard !key.isEmpty, key.utf8.count <= Self.maximumKeyLength else { return nil }
    return keysByHash[SHA256Hash(of: key)]
  }
}
