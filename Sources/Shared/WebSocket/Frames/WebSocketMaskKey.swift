package import NIOCore

/// The key with which a client masks a payload (RFC 6455, section 5.3).
///
/// It masks eight bytes at a time, where NIOWebSocket's key masks one.
package struct WebSocketMaskKey: Hashable, Sendable {
  /// The four key bytes as a big-endian integer.
  package let value: UInt32

  package init(_ value: UInt32) { self.value = value }

  /// Masks or unmasks the readable bytes in place.
  ///
  /// - Parameter offset: The position of the bytes within the frame's payload.
  package func apply(to buffer: inout ByteBuffer, at offset: Int) {
    // Align the key with the offset, then repeat it to fill a 64-bit word.
    let rotatedKey = value.bigEndian.rotated(byBytes: offset % 4)
    let wide = UInt64(rotatedKey) << 32 | UInt64(rotatedKey)
    buffer.withUnsafeMutableReadableBytes { bytes in
      var index = 0
      while index + 8 <= bytes.count {
        let word = bytes.loadUnaligned(fromByteOffset: index, as: UInt64.self)
        bytes.storeBytes(of: word ^ wide, toByteOffset: index, as: UInt64.self)
        index += 8
      }
      while index < bytes.count {
        bytes[index] ^= UInt8(
          truncatingIfNeeded: rotatedKey.littleEndian >> UInt32(8 * (index % 4)))
        index += 1
      }
    }
  }
}

extension UInt32 {
  /// Moves the first `count` bytes, in memory order, to the end.
  fileprivate func rotated(byBytes count: Int) -> UInt32 {
    guard count > 0 else { return self }
    let bits = UInt32(8 * count)
    let value = littleEndian
    return UInt32(littleEndian: value >> bits | value << (32 - bits))
  }
}
