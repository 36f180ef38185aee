import CLinux
import Glibc
import NIOCore
import Synchronization

/// Reads an open file, and reuses a large buffer once the caller has released the previous result.
final class FileReader: Sendable {
  private let descriptor: Descriptor
  private let reusableBuffer = Mutex(ByteBuffer())

  init(_ descriptor: Descriptor) { self.descriptor = descriptor }

  func size() throws(FileError) -> Int { Int(try descriptor.status().st_size) }

  func inode() throws(FileError) -> ino_t { try descriptor.status().st_ino }

  /// Tells the kernel to read ahead.
  func adviseSequentialAccess() {
    _ = posix_fadvise(descriptor.rawValue, 0, 0, POSIX_FADV_SEQUENTIAL)
  }

  /// Sets the modification time to now.
  func touch() { _ = futimens(descriptor.rawValue, FileUsage.currentTimes) }

  /// Reads at most `count` bytes. The result is empty only at the end of the file.
  ///
  /// - Returns: Nil if `blocking` is false and the read might block.
  func read(at offset: Int, count: Int, blocking: Bool) throws(FileError) -> ByteBuffer? {
    let isLarge = count >= BlockChecksums.blockSize
    var buffer = isLarge ? reusableBuffer.withLock { exchange(&$0, with: ByteBuffer()) } : .init()
    buffer.clear(minimumCapacity: count)
    let fileDescriptor = descriptor.rawValue
    do throws(FileError) {
      try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
        bytes throws(FileError) in
        try retryingInterrupts {
          blocking
            ? pread(fileDescriptor, bytes.baseAddress, count, off_t(offset))
            : linux_pread_nowait(fileDescriptor, bytes.baseAddress, count, Int64(offset))
        }
      }
    } catch {
      if !blocking && (error.code == EAGAIN || Self.unsupportedCodes.contains(error.code)) {
        return nil
      }
      throw error
    }
    if isLarge { reusableBuffer.withLock { $0 = buffer } }
    return buffer
  }

  /// Whether the file system supports `RWF_NOWAIT`. Most that do not are in memory anyway.
  var supportsNonblockingReads: Bool {
    var byte: UInt8 = 0
    return linux_pread_nowait(descriptor.rawValue, &byte, 1, 0) >= 0
      || !Self.unsupportedCodes.contains(errno)
  }

  private static let unsupportedCodes: Set<CInt> = [EOPNOTSUPP, ENOSYS, EPERM]
}
