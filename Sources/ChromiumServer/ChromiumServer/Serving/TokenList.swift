import Crypto

/// The tokens of a file: one in each line; lines that are empty or begin with `#` do not count.
struct TokenList: Sendable {
  static let maximumBytes = 1 << 20
  static let maximumTokens = 1000

  /// Why a file cannot be used; shows no token.
  struct ParseError: Error, Hashable, CustomStringConvertible {
    let description: String
  }

  private let digests: [[UInt8]]

  init(parsing bytes: [UInt8]) throws(ParseError) {
    var digests: [[UInt8]] = []
    for (number, line) in bytes.split(
      separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false
    ).enumerated() {
      let isBlank: (UInt8) -> Bool = { $0 == 0x20 || $0 == 0x09 || $0 == 0x0d }
      let token = Array(line.drop(while: isBlank).reversed().drop(while: isBlank).reversed())
      if token.isEmpty || token.first == UInt8(ascii: "#") { continue }
      guard token.allSatisfy({ (0x21...0x7e).contains($0) }) else {
        throw ParseError(
          description: "line \(number + 1): a token may contain only visible ASCII characters")
      }
      digests.append(Array(SHA256.hash(data: token)))
    }
    guard !digests.isEmpty else { throw ParseError(description: "the file contains no token") }
    guard digests.count <= Self.maximumTokens else {
      throw ParseError(description: "the file contains more than \(Self.maximumTokens) tokens")
    }
    self.digests = digests
  }

  /// Compares digests, all of them and to their ends: time tells nothing about a token.
  func contains(_ token: String) -> Bool {
    let digest = Array(SHA256.hash(data: Array(token.utf8)))
    var isKnown = false
    for known in digests {
      let difference = zip(known, digest).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) }
      if difference == 0 { isKnown = true }
    }
    return isKnown
  }
}
