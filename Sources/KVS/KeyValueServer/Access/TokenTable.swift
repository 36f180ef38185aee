import Crypto
import JSON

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

  /// The reason why a file is invalid. It names the entry, but never contains a token.
  struct ParseError: Error, Hashable, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
  }

  private let entries: [(digest: [UInt8], grant: Grant)]

  init() { entries = [] }

  /// Parses a JSON object with a `tokens` array.
  ///
  /// Each entry has a `token`, or its hexadecimal `sha256` so that the file holds no secret. It
  /// also has `rights`, an array of `read`, `write` and `list`, and an optional key `prefix`. A
  /// token may have several entries.
  init(parsing bytes: [UInt8]) throws(ParseError) {
    let root: JSONNode
    let list: JSONNode?
    do throws(JSONError) {
      root = try JSONDocument(
        parsing: bytes, limits: .init(bytes: Self.maximumBytes, depth: 8, values: 1 << 16)
      ).root
      list = try root.field("tokens")
    } catch {
      throw ParseError("invalid JSON: \(error)")
    }
    guard let list, list.isArray, root.members.count == 1 else {
      throw ParseError(#"the file must be an object whose only member is the array "tokens""#)
    }
    guard list.elements.count <= Self.maximumEntries else {
      throw ParseError("the file has more than \(Self.maximumEntries) entries")
    }
    var entries: [(digest: [UInt8], grant: Grant)] = []
    for (number, node) in list.elements.enumerated() {
      do throws(ParseError) {
        entries.append(try Self.entry(node))
      } catch {
        throw ParseError("entry \(number + 1): \(error)")
      }
    }
    self.entries = entries
  }

  private static func entry(_ node: JSONNode) throws(ParseError) -> (digest: [UInt8], grant: Grant)
  {
    var digest: [UInt8]?
    var permissions: Set<Permission> = []
    var prefix = ""
    var seen: Set<String> = []
    for (name, value) in node.members {
      guard seen.insert(name).inserted else { throw ParseError("\"\(name)\" appears twice") }
      switch name {
      case "token":
        guard let token = value.string, !token.isEmpty, token.utf8.allSatisfy(isTokenByte) else {
          throw ParseError("\"token\" must be a string of visible ASCII characters")
        }
        guard digest == nil else {
          throw ParseError("\"token\" and \"sha256\" are mutually exclusive")
        }
        digest = Self.digest(token)
      case "sha256":
        guard let text = value.string, let bytes = hexadecimal(text), bytes.count == 32 else {
          throw ParseError("\"sha256\" must have 64 hexadecimal digits")
        }
        guard digest == nil else {
          throw ParseError("\"token\" and \"sha256\" are mutually exclusive")
        }
        digest = bytes
      case "prefix":
        guard let text = value.string else { throw ParseError("\"prefix\" must be a string") }
        prefix = text
      case "rights":
        for element in value.elements {
          guard let permission = element.string.flatMap(Permission.init) else {
            throw ParseError("\"rights\" may contain only read, write and list")
          }
          permissions.insert(permission)
        }
      default: throw ParseError("the only allowed members are token, sha256, prefix and rights")
      }
    }
    guard let digest else { throw ParseError("either \"token\" or \"sha256\" is required") }
    guard !permissions.isEmpty else {
      throw ParseError("\"rights\" must contain read, write or list")
    }
    return (digest, Grant(prefix: prefix, permissions: permissions))
  }

  /// Returns a token's grants, which are empty if it is unknown.
  ///
  /// The token's digest is compared with every entry in constant time, to prevent timing attacks.
  func grants(of token: String) -> [Grant] {
    let digest = Self.digest(token)
    var grants: [Grant] = []
    for entry in entries {
      let difference = zip(entry.digest, digest).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) }
      if difference == 0 { grants.append(entry.grant) }
    }
    return grants
  }

  private static func digest(_ token: String) -> [UInt8] {
    Array(SHA256.hash(data: Array(token.utf8)))
  }

  private static func isTokenByte(_ byte: UInt8) -> Bool { (0x21...0x7e).contains(byte) }

  private static func hexadecimal(_ text: String) -> [UInt8]? {
    let digits = text.utf8.map { Character(Unicode.Scalar($0)).hexDigitValue }
    guard digits.count.isMultiple(of: 2) else { return nil }
    var bytes: [UInt8] = []
    for index in stride(from: 0, to: digits.count, by: 2) {
      guard let high = digits[index], let low = digits[index + 1] else { return nil }
      bytes.append(UInt8(high << 4 | low))
    }
    return bytes
  }
}
