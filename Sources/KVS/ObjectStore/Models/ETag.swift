/// Names one version of a value: without quotation marks, as RFC 9110, section 8.8.3, calls it
/// opaque. Never weak.
package struct ETag: Sendable, Hashable, CustomStringConvertible {
  package let text: String

  /// Nil unless all characters may stand between the quotation marks of a header field.
  package init?(_ text: String) {
    guard text.utf8.allSatisfy({ $0 == 0x21 || (0x23...0x7e).contains($0) || $0 >= 0x80 }) else {
      return nil
    }
    self.text = text
  }

  /// - Parameter digits: of letters and digits only.
  init(digits: String) { text = digits }

  package var description: String { "\"\(text)\"" }

  /// A new one of 128 random bits. Unlike a hash of the value, no version has one that an earlier
  /// one had: who compares and swaps sees that something was there in between.
  static func random() -> ETag {
    var generator = SystemRandomNumberGenerator()
    return ETag(high: generator.next(), low: generator.next())
  }

  init(high: UInt64, low: UInt64) { self.init(digits: Self.hex(high) + Self.hex(low)) }

  private static func hex(_ word: UInt64) -> String {
    String(unsafeUninitializedCapacity: 16) { digits in
      for index in 0..<16 {
        let digit = UInt8(truncatingIfNeeded: word >> UInt64(60 - 4 * index)) & 0xf
        digits[index] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") - 10 + digit
      }
      return 16
    }
  }

  /// Reads an `ETag` field, with quotation marks or (some servers) without. Nil for weak ones.
  init?(header text: String) {
    if text.hasPrefix("\""), text.hasSuffix("\""), text.utf8.count >= 2 {
      self.init(String(text.dropFirst().dropLast()))
    } else if text.isEmpty || text.hasPrefix("W/") {
      return nil
    } else {
      self.init(text)
    }
  }
}

/// What an `If-Match` or `If-None-Match` names.
package enum ETagCondition: Sendable, Hashable {
  /// `*`: whatever is there.
  case any
  /// One of these. Weak ones of the client are left out where a strong comparison is asked for.
  case oneOf([ETag])

  package func matches(_ tag: ETag) -> Bool {
    switch self {
    case .any: true
    case .oneOf(let tags): tags.contains(tag)
    }
  }
}
