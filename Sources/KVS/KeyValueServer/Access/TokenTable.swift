import Core
import Crypto
import Logging
import Metrics
import ServiceKit

/// The parsed tokens file, which maps each token to its permissions.
struct TokenTable: Sendable {
  static let maximumBytes = 1 << 20
  static let maximumEntries = 1000

  /// The permissions that one entry of the file gives to a token.
  struct Grant: Sendable, Hashable {
    /// The grant applies to keys with this prefix.
    let prefix: String
    let permissions: Set<Permission>

    func allows(_ permission: Permission, _ key: String) -> Bool {
      permissions.contains(permission) && key.utf8.starts(with: prefix.utf8)
    }
  }

  private let entries: [(digest: [UInt8], grant: Grant)]

  /// Loads the `--tokens-file`, and throws if it is unreadable or invalid.
  static func file(at path: String, logger: Logger) throws(FatalError) -> ReloadingFile<TokenTable>
  {
    let failures = Counter(label: "kvs_tokens_file_errors_total")
    return try ReloadingFile(
      "tokens file", path: path, limit: maximumBytes, logger: logger,
      onFailure: { failures.increment() }, parse: { try TokenTable(parsing: $0) })
  }

  /// Parses a JSON object with a `tokens` array.
  ///
  /// Each entry has a `token`, or its hexadecimal `sha256` so that the file holds no secret. It
  /// also has `rights`, an array of `read`, `write` and `list`, and an optional key `prefix`. A
  /// token may have several entries.
  init(parsing bytes: [UInt8]) throws(ConfigurationError) {
    var entries: [(digest: [UInt8], grant: Grant)] = []
    let fields = ["token", "sha256", "prefix", "rights"]
    try ConfigurationObject.read(bytes, fields: ["tokens"], quotesUnknownFields: false) { file in
      file.forEach("tokens", count: 0...Self.maximumEntries, fields: fields) { entry, _ in
        let digest = Self.digest(of: entry)
        let prefix = entry.optional("prefix", as: String.self, toBe: "a string")
        let permissions = entry.required("rights", toBe: "a list of any of read, write and list") {
          (rights: Set<Permission>) in rights.isEmpty ? nil : rights
        }
        guard let digest, let permissions else { return }
        entries.append((digest, Grant(prefix: prefix ?? "", permissions: permissions)))
      }
    }
    self.entries = entries
  }

  private static func digest(of entry: ConfigurationObject) -> [UInt8]? {
    if entry.has("token") == entry.has("sha256") {
      entry.report(#"exactly one of "token" and "sha256" is required"#)
    }
    let digest = entry.optional("token", toBe: "a string of visible ASCII characters") {
      (token: String) in
      !token.isEmpty && token.utf8.allSatisfy(isTokenByte) ? Self.digest(token) : nil
    }
    return digest ?? entry.optional("sha256", toBe: "64 hexadecimal digits", parseDigest)
  }

  /// Returns a token's grants, or nil if it is unknown.
  ///
  /// The token's digest is compared with every entry in constant time, to prevent timing attacks.
  func grants(of token: String) -> [Grant]? {
    let digest = Self.digest(token)
    let grants = entries.filter { $0.digest.equalsInConstantTime(digest) }.map { $0.grant }
    return grants.isEmpty ? nil : grants
  }

  private static func digest(_ token: String) -> [UInt8] {
    Array(SHA256.hash(data: Array(token.utf8)))
  }

  private static func isTokenByte(_ byte: UInt8) -> Bool { (0x21...0x7e).contains(byte) }

  private static func parseDigest(_ text: String) -> [UInt8]? {
    let digits = text.utf8.map { Character(Unicode.Scalar($0)).hexDigitValue }
    guard digits.count == 64 else { return nil }
    var bytes: [UInt8] = []
    for index in stride(from: 0, to: digits.count, by: 2) {
      guard let high = digits[index], let low = digits[index + 1] else { return nil }
      bytes.append(UInt8(high << 4 | low))
    }
    return bytes
  }
}
