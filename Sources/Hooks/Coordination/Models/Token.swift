import Crypto

/// The unguessable value that proves a lock: whoever knows it and is bound to it is the holder.
package struct Token: Sendable, Hashable {
  /// Printable, without white space.
  package let text: String

  package init(_ text: String) { self.text = text }

  /// A new token of 128 random bits.
  package static func random() -> Token {
    var generator = SystemRandomNumberGenerator()
    return random(using: &generator)
  }

  package static func random(using generator: inout some RandomNumberGenerator) -> Token {
    Token(hex(generator.next() as UInt64) + hex(generator.next() as UInt64))
  }

  /// What may be shown of the token: the first 64 bits of its SHA-256. It names a lock in labels
  /// and probe paths and proves nothing.
  package var publicID: String {
    Self.hex(
      SHA256.hash(data: Array(text.utf8)).prefix(8).reduce(0 as UInt64) { $0 << 8 | UInt64($1) })
  }

  private static func hex(_ word: UInt64) -> String {
    let digits = String(word, radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }

  /// A new token of 122 random bits as a version 4 UUID (RFC 9562, section 5.4): what permits are
  /// named in the layout that they share with other implementations.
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
        for (word, groups) in [(high, [8, 4, 4]), (low, [4, 12])] {
          var shift = 64
          for digits in groups {
            if length > 0 {
              text[length] = UInt8(ascii: "-")
              length += 1
            }
            for _ in 0..<digits {
              shift -= 4
              let digit = UInt8(truncatingIfNeeded: word >> shift) & 15
              text[length] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
              length += 1
            }
          }
        }
        return length
      })
  }
}
