import Glibc

/// A string that is compared byte by byte, as in Prometheus. `String` treats canonically equivalent
/// Unicode sequences as equal.
package struct ByteExactString: Hashable, Comparable, Sendable {
  package let text: String

  package init(_ text: String) { self.text = text }

  package static func == (one: ByteExactString, other: ByteExactString) -> Bool {
    one.text.utf8.count == other.text.utf8.count && one.text.hasBytePrefix(other.text)
  }

  package func hash(into hasher: inout Hasher) {
    var text = text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    hasher.combine(UInt8(0xFF))
  }

  package static func < (one: ByteExactString, other: ByteExactString) -> Bool {
    one.text.utf8.lexicographicallyPrecedes(other.text.utf8)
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
