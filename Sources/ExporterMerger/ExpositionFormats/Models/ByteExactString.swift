import Glibc

/// A string that is compared byte by byte, as in Prometheus. `String` treats canonically equivalent
/// Unicode sequences as equal.
package struct ByteExactString: Hashable, Comparable, Sendable {
  package let text: String

  package init(_ text: String) { self.text = text }

  package static func == (lhs: ByteExactString, rhs: ByteExactString) -> Bool {
    lhs.text.utf8.count == rhs.text.utf8.count && lhs.text.hasBytePrefix(rhs.text)
  }

  package func hash(into hasher: inout Hasher) {
    var text = text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    hasher.combine(UInt8(0xFF))
  }

  package static func < (lhs: ByteExactString, rhs: ByteExactString) -> Bool {
    lhs.text.utf8.lexicographicallyPrecedes(rhs.text.utf8)
  }
}

extension String {
  /// Returns whether the UTF-8 bytes start with those of `start`.
  func hasBytePrefix(_ start: String) -> Bool {
    let isEqual = utf8.withContiguousStorageIfAvailable { bytes in
      start.utf8.withContiguousStorageIfAvailable { start -> Bool in
        guard let base = bytes.baseAddress, let other = start.baseAddress else {
          return start.isEmpty
        }
        return bytes.count >= start.count && memcmp(base, other, start.count) == 0
      }
    }
    return isEqual.flatMap { $0 } ?? utf8.starts(with: start.utf8)
  }
}

extension StaticString {
  var bytes: UnsafeBufferPointer<UInt8> {
    UnsafeBufferPointer(start: utf8Start, count: utf8CodeUnitCount)
  }
}

extension UnsafeBufferPointer<UInt8> {
  /// Whether the bytes are valid UTF-8. This allocates nothing.
  var isUTF8: Bool {
    do { _ = try UTF8Span(validating: span) } catch { return false }
    return true
  }

  /// Returns whether both buffers hold the same bytes.
  func equals(_ other: UnsafeBufferPointer<UInt8>) -> Bool {
    guard count == other.count else { return false }
    guard let one = baseAddress, let other = other.baseAddress else { return true }
    return memcmp(one, other, count) == 0
  }
}
