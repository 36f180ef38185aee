package import NIOCore

/// Maps keys to the slots of Redis Cluster.
///
/// See https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags.
package enum HashSlot {
  package static let count = 16_384
  /// The slot of commands without a key. All proxies use the same one, so that `PUBLISH` counts all
  /// of their subscribers.
  package static let keyless = 0

  /// CRC-16/XMODEM of each byte.
  private static let checksums: [UInt16] = (0..<256).map { byte in
    (0..<8).reduce(UInt16(byte) << 8) { crc, _ in crc & 0x8000 == 0 ? crc << 1 : crc << 1 ^ 0x1021 }
  }

  package static func of(_ key: ByteBuffer) -> Int { key.withUnsafeReadableBytes(of) }

  /// Returns the slot of a command's first argument, or nil if it has none.
  ///
  /// - Parameter command: A whole RESP array that the scanner has validated.
  package static func ofFirstArgument(of command: ByteBuffer) -> Int? {
    command.withUnsafeReadableBytes { bytes in
      var word = 0..<0
      guard var position = bytes.firstIndex(of: UInt8(ascii: "\n")).map({ $0 + 1 }) else {
        return nil
      }
      for _ in 0..<2 {
        guard let end = bytes[position...].firstIndex(of: UInt8(ascii: "\r")) else { return nil }
        let length = bytes[position + 1..<end].reduce(0) { $0 * 10 + Int($1 & 0x0F) }
        word = end + 2..<end + 2 + length
        position = word.upperBound + 2
      }
      return of(UnsafeRawBufferPointer(rebasing: bytes[word]))
    }
  }

  /// Returns the part of a key in braces, which alone decides its slot.
  static func tag(of key: ByteBuffer) -> ByteBuffer? {
    key.withUnsafeReadableBytes(tag(in:)).map(key.slice)
  }

  private static func of(_ key: UnsafeRawBufferPointer) -> Int {
    let checksums = checksums
    let crc = key[tag(in: key) ?? key.indices].reduce(UInt16(0)) {
      $0 << 8 ^ checksums[Int($0 >> 8) ^ Int($1)]
    }
    return Int(crc) % count
  }

  private static func tag(in key: UnsafeRawBufferPointer) -> Range<Int>? {
    guard let open = key.firstIndex(of: UInt8(ascii: "{")),
      let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
    else { return nil }
    return open + 1..<close
  }
}
