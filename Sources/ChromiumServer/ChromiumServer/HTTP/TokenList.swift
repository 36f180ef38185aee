import Core
import Crypto

/// The bearer tokens from a file with one per line. Empty lines and `#` comments are ignored.
struct TokenList: Sendable {
  static let maximumBytes = 1 << 20
  static let maximumTokens = 1000

  /// An invalid token file. The description never contains a token.
  struct ParseError: Error, Hashable, CustomStringConvertible {
    let description: String
  }

  private let digests: [[UInt8]]

  init(parsing bytes: [UInt8]) throws(ParseError) {
    var digests: [[UInt8]] = []
    for (lineIndex, line) in bytes.split(
      separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false
    ).enumerated() {
      let isBlank: (UInt8) -> Bool = { $0 == 0x20 || $0 == 0x09 || $0 == 0x0d }
      let token = Array(line.drop(while: isBlank).reversed().drop(while: isBlank).reversed())
      if token.isEmpty || token.first == UInt8(ascii: "#") { continue }
      guard token.allSatisfy({ (0x21...0x7e).contains($0) }) else {
        throw ParseError(
          description: "line \(lineIndex + 1): a token may contain only visible ASCII characters")
      }
      digests.append(Array(SHA256.hash(data: token)))
    }
    guard !digests.isEmpty else { throw ParseError(description: "the file contains no token") }
    guard digests.count <= Self.maximumTokens else {
      throw ParseError(description: "the file contains more than \(Self.maximumTokens) tokens")
    }
    self.digests = digests
  }

  /// Compares the token's digest with every known digest in constant time.
  func contains(_ token: String) -> Bool {
    let digest = Array(SHA256.hash(data: Array(token.utf8)))
    return digests.count(where: { $0.equalsInConstantTime(digest) }) > 0
  }
}
