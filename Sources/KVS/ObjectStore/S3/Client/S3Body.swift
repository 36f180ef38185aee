import CZlib
import Crypto
import NIOCore

/// The body of an S3 request, with its checksums.
struct S3Body: Sendable {
  /// Larger bodies would hold up an event loop for more than about 100 µs.
  private static let maximumInlineBytes = 64 << 10

  let bytes: ByteBuffer
  /// The server rejects a body that does not match this. Of S3's checksums, only `Content-MD5` is
  /// checked by every compatible server.
  let md5: [UInt8]
  let crc32: UInt32

  init(_ text: String) { self.init(hashing: ByteBuffer(string: text)) }

  /// Hashes a large body on a thread pool.
  init(_ bytes: ByteBuffer) async throws(ObjectStoreError) {
    if bytes.readableBytes <= Self.maximumInlineBytes {
      self.init(hashing: bytes)
    } else {
      self = try await FileThreadPool.io.run { S3Body(hashing: bytes) }
    }
  }

  private init(hashing bytes: ByteBuffer) {
    self.bytes = bytes
    var hasher = Insecure.MD5()
    hasher.update(bytes)
    md5 = Array(hasher.finalize())
    crc32 = bytes.crc32(continuing: 0)
  }
}

extension ByteBuffer {
  /// Returns the CRC-32 of the readable bytes, appended to the bytes whose CRC-32 is `previous`.
  func crc32(continuing previous: UInt32) -> UInt32 {
    withUnsafeReadableBytes { bytes in
      UInt32(
        crc32_z(UInt(previous), bytes.assumingMemoryBound(to: UInt8.self).baseAddress, bytes.count))
    }
  }
}
