package import NIOCore

extension ByteBuffer {
  /// Returns the readable bytes at `offsets` from the reader index, without copying.
  package func slice(offsets: Range<Int>) -> ByteBuffer {
    if offsets.count == readableBytes { return self }
    return getSlice(at: readerIndex + offsets.lowerBound, length: offsets.count) ?? ByteBuffer()
  }
}

extension Span where Element == UInt8 {
  package func starts(with text: StaticString) -> Bool {
    guard count >= text.utf8CodeUnitCount else { return false }
    for index in 0..<text.utf8CodeUnitCount where self[index] != text.utf8Start[index] {
      return false
    }
    return true
  }
}
