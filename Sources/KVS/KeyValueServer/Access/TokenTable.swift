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

  private let entries: [(digest: [UInt8], name: String?, grant: Grant)]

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
  /// also has `rights`, an array of `read`, `write` and `list`, an optional key `prefix`, and
  /// an optional `name` for logs. A token may have several entries.
  init(parsing bytes: [UInt8]) throws(ConfigurationError) {
    var entries: [(digest: [UInt8], name: String?, grant: Grant)] = []
    let fields = ["token", "sha256", "name", "prefix", "rights"]
    try ConfigurationObject.read(bytes, fields: ["tokens"], quotesUnknownFields: false) { file in
      file.forEach("tokens", count: 0...Self.maximumEntries, fields: fields) { entry, _ in
        let digest = Self.digest(of: entry)
        let name = entry.optional("name", toBe: "a string of 1 to 256 bytes") { (name: String) in
          (1...256).contains(name.utf8.count) ? name : nil
        }
        let prefix = entry.optional("prefix", as: String.self, toBe: "a string")
        let permissions = entry.required("rights", toBe: "a list of any of read, write and list") {
          (rights: Set<Permission>) in rights.isEmpty ? nil : rights
        }
        guard let digest, let permissions else { return }
        entries.append((digest, name, Grant(prefix: prefix ?? "", permissions: permissions)))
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

  /// Returns a token's name, or else the number of its first entry, or nil if it is unknown.
  ///
  /// Operators choose tokens, so a part of the digest could be enough to guess one.
  func name(of token: String) -> String? {
    let digest = Self.digest(token)
    let matches = entries.enumerated().filter { $0.element.digest.equalsInConstantTime(digest) }
    return matches.compactMap(\.element.name).first
      ?? matches.first.map { "entry \($0.offset + 1)" }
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
