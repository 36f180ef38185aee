/// The name of a value: 1 to 1,024 bytes of UTF-8 without NUL.
///
/// Slashes are allowed anywhere, including at either end and in a row. The segments `.` and `..`
/// are not, because clients, proxies and file systems would resolve them.
package struct ObjectKey: Sendable, Hashable, Comparable, CustomStringConvertible {
  /// In bytes. S3 has the same limit.
  package static let maximumLength = 1024

  package let text: String

  /// Validates a key. The bytes must already be percent-decoded.
  package init(_ bytes: [UInt8]) throws(InvalidKey) {
    if bytes.isEmpty { throw .empty }
    if bytes.count > Self.maximumLength { throw .tooLong(bytes.count) }
    if bytes.contains(0) { throw .containsNUL }
    do {
      text = String(copying: try UTF8Span(validating: bytes.span))
    } catch {
      throw .isNotUTF8
    }
    if Self.hasDotSegment(bytes) { throw .dotSegment }
  }

  private static func hasDotSegment(_ bytes: [UInt8]) -> Bool {
    // The length of the current segment, or nil once it has a byte other than a dot.
    var dots: Int? = 0
    for byte in bytes {
      switch byte {
      case UInt8(ascii: "/"):
        if dots == 1 || dots == 2 { return true }
        dots = 0
      case UInt8(ascii: "."): dots = dots.map { $0 + 1 }
      default: dots = nil
      }
    }
    return dots == 1 || dots == 2
  }

  package init(_ text: String) throws(InvalidKey) { try self.init(Array(text.utf8)) }

  /// Compares bytes, as stores do. Canonically equivalent Unicode strings can be different keys.
  package static func == (left: ObjectKey, right: ObjectKey) -> Bool {
    left.text.utf8.elementsEqual(right.text.utf8)
  }

  package static func < (left: ObjectKey, right: ObjectKey) -> Bool {
    left.text.precedesByBytes(right.text)
  }

  package func hash(into hasher: inout Hasher) {
    var text = text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
  }

  package var description: String { text }

  /// Whether the key ends in a slash, as the path of a directory does.
  package var isDirectory: Bool { text.utf8.last == UInt8(ascii: "/") }

  /// The parts between the slashes, including empty ones.
  var segments: [ArraySlice<UInt8>] {
    Array(text.utf8).split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
  }
}

/// The reason why bytes are not a valid key.
package enum InvalidKey: Error, Sendable, Hashable, CustomStringConvertible {
  case empty
  /// The associated value is the length in bytes.
  case tooLong(Int)
  case containsNUL
  case isNotUTF8
  case dotSegment

  package var description: String {
    switch self {
    case .empty: "missing key"
    case .tooLong(let count):
      "the key has \(count) bytes: at most \(ObjectKey.maximumLength) are allowed"
    case .containsNUL: "the key contains a NUL, the only character that is not allowed"
    case .isNotUTF8: "the key is not UTF-8"
    case .dotSegment: "the key has a segment \".\" or \"..\", which is not allowed"
    }
  }
}
