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

  package static func of(_ key: ByteBuffer) -> Int {
    let crc = (tag(of: key) ?? key).withUnsafeReadableBytes { bytes in
      bytes.reduce(UInt16(0)) { $0 << 8 ^ checksums[Int($0 >> 8) ^ Int($1)] }
    }
    return Int(crc) % count
  }

  /// Returns the part of a key in braces, which alone decides its slot.
  static func tag(of key: ByteBuffer) -> ByteBuffer? {
    let offsets: Range<Int>? = key.withUnsafeReadableBytes { key in
      guard let open = key.firstIndex(of: UInt8(ascii: "{")),
        let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
      else { return nil }
      return open + 1..<close
    }
    return offsets.map(key.slice)
  }
}
