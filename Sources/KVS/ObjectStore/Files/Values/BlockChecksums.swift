import CXXHashDispatch
import NIOCore

/// The checksums that follow the content in a value's file: one XXH3 for each block, so that a
/// range can be verified without reading the rest. See https://xxhash.com/doc/v0.8.2/.
enum BlockChecksums {
  /// In bytes. The last block can be shorter.
  static let blockSize = 64 << 10

  /// Returns the length of the checksums for `size` bytes of content.
  static func length(forContent size: Int) -> Int {
    (size / blockSize + (size % blockSize).signum()) * MemoryLayout<UInt64>.size
  }

  /// Returns the checksums of consecutive blocks.
  ///
  /// - Parameter offset: Where the first block starts in the content.
  static func compute(_ blocks: ByteBuffer, at offset: Int) -> ByteBuffer {
    var checksums = ByteBufferAllocator().buffer(capacity: length(forContent: blocks.readableBytes))
    blocks.withUnsafeReadableBytes { bytes in
      for start in stride(from: 0, to: bytes.count, by: blockSize) {
        let checksum = xxh3_fastest(
          bytes.baseAddress?.advanced(by: start), min(blockSize, bytes.count - start),
          UInt64(offset + start))
        checksums.writeInteger(checksum, endianness: .little)
      }
    }
    return checksums
  }
}
