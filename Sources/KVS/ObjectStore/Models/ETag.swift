import Core

/// A strong entity tag, which identifies one version of a value (RFC 9110, section 8.8.3).
///
/// `text` is the tag without quotes, and `description` is the tag with them.
package struct ETag: Sendable, Hashable, CustomStringConvertible {
  package let text: String

  /// Returns nil if the text has a character that is not allowed in an entity tag.
  package init?(_ text: String) {
    var text = text
    let isValid = text.withUTF8 { $0.allSatisfy { $0 > 0x20 && $0 != 0x22 && $0 != 0x7f } }
    guard isValid else { return nil }
    self.text = text
  }

  /// Skips the validation of a text that is known to be valid.
  init(validated text: String) { self.text = text }

  package var description: String {
    // Appending would allocate twice, for each response.
    String(unsafeUninitializedCapacity: text.utf8.count + 2) { bytes in
      let end = bytes[1...].initialize(fromContentsOf: text.utf8)
      bytes[0] = UInt8(ascii: "\"")
      bytes[end] = UInt8(ascii: "\"")
      return end + 1
    }
  }

  /// Returns a tag of 128 random bits. Unlike a content hash, it is never reused, so
  /// compare-and-swap also detects a value that was changed and then changed back.
  static func random() -> ETag {
    var generator = SystemRandomNumberGenerator()
    return ETag(high: generator.next(), low: generator.next())
  }

  init(high: UInt64, low: UInt64) { text = String(hexadecimal: SIMD2(high, low)) }

  /// Parses an `ETag` header, which some servers send without quotes. Returns nil for a weak tag.
  init?(header text: String) {
    let bytes = text.utf8
    let quote = UInt8(ascii: "\"")
    if bytes.first == quote, bytes.last == quote, bytes.count >= 2 {
      self.init(String(Substring(bytes.dropFirst().dropLast())))
    } else if text.isEmpty || text.hasPrefix("W/") {
      return nil
    } else {
      self.init(text)
    }
  }
}

/// The value of an `If-Match` or `If-None-Match` header.
package enum ETagCondition: Sendable, Hashable {
  /// `*`, which matches any existing value.
  case any
  /// Matches any of these tags. For a strong comparison, the client's weak tags are left out.
  case oneOf([ETag])

  package func matches(_ tag: ETag) -> Bool {
    switch self {
    case .any: true
    case .oneOf(let tags): tags.contains(tag)
    }
  }
}
