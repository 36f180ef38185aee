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

  package static func random(using generator: inout some RandomNumberGenerator) -> Token {
    Token(hex(generator.next() as UInt64) + hex(generator.next() as UInt64))
  }

  /// A non-secret ID for Pod labels and the URL paths of kubelet probes: the first 64 bits of the
  /// token's SHA-256.
  package var publicID: String {
    let digest = SHA256.hash(data: Array(text.utf8))
    return Self.hex(digest.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self).bigEndian })
  }

  private static func hex(_ bits: UInt64) -> String {
    String(unsafeUninitializedCapacity: 16) { text in
      for index in 0..<16 { text[index] = hexDigit(bits >> (60 - 4 * index)) }
      return 16
    }
  }

  /// The lowercase ASCII digit for the lowest four bits.
  private static func hexDigit(_ bits: UInt64) -> UInt8 {
    let digit = UInt8(bits & 15)
    return digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
  }

  /// Creates a version 4 UUID (RFC 9562, section 5.4), the permit format that other implementations
  /// use.
  package static func uuid() -> Token {
    var generator = SystemRandomNumberGenerator()
    return uuid(using: &generator)
  }

  package static func uuid(using generator: inout some RandomNumberGenerator) -> Token {
    let high = (generator.next() as UInt64) & ~0xF000 | 0x4000
    let low = (generator.next() as UInt64) & ~(0b11 << 62) | 0b10 << 62
    return Token(
      String(unsafeUninitializedCapacity: 36) { text in
        var length = 0
        for (bits, groups) in [(high, [8, 4, 4]), (low, [4, 12])] {
          var shift = 64
          for digits in groups {
            if length > 0 {
              text[length] = UInt8(ascii: "-")
              length += 1
            }
            for _ in 0..<digits {
              shift -= 4
              text[length] = hexDigit(bits >> shift)
              length += 1
            }
          }
        }
        return length
      })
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
