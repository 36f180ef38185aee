import Core
import Crypto

/// An unguessable value that proves ownership of a lock or a semaphore permit.
package struct Token: Sendable, Hashable {
  /// Printable text without whitespace.
  package let text: String

  package init(_ text: String) { self.text = text }

  /// Creates a token of 128 random bits.
  package static func random() -> Token {
    var generator = SystemRandomNumberGenerator()
    return random(using: &generator)
  }

  /// Creates a token of 128 bits from `generator`.
  package static func random(using generator: inout some RandomNumberGenerator) -> Token {
    Token((generator.next() as UInt64).hexString + (generator.next() as UInt64).hexString)
  }

  /// A non-secret ID for Pod labels and the URL paths of kubelet probes: the first 64 bits of the
  /// token's SHA-256.
  package var publicID: String { SHA256.hash(data: Array(text.utf8)).prefix(8).hexString }

  /// Creates a version 4 UUID (RFC 9562, section 5.4), the permit format that other implementations
  /// use.
  package static func uuid() -> Token {
    var generator = SystemRandomNumberGenerator()
    return uuid(using: &generator)
  }

  /// Creates a version 4 UUID from `generator`.
  package static func uuid(using generator: inout some RandomNumberGenerator) -> Token {
    let high = (generator.next() as UInt64) & ~0xF000 | 0x4000
    let low = (generator.next() as UInt64) & ~(0b11 << 62) | 0b10 << 62
    let digits = Array((high.hexString + low.hexString).utf8)
    let groups = [0..<8, 8..<12, 12..<16, 16..<20, 20..<32].map { digits[$0] }
    return Token(String(decoding: Array(groups.joined(separator: "-".utf8)), as: UTF8.self))
  }
}

extension Token: Codable {
  package init(from decoder: any Decoder) throws {
    text = try decoder.singleValueContainer().decode(String.self)
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(text)
  }
}
