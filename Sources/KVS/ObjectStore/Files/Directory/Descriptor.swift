import Glibc
import NIOCore
import Synchronization

/// An open file descriptor, which is closed when the last reference to it is released.
final class Descriptor: Sendable {
  let rawValue: CInt
  private let closingPool = Mutex<FileThreadPool?>(nil)

  init(
    in directory: CInt = AT_FDCWD, _ path: String, _ flags: CInt, mode: mode_t = 0o600
  ) throws(FileError) {
    rawValue = try retryingInterrupts { openat(directory, path, flags | O_CLOEXEC, mode) }
  }

  init(owning rawValue: CInt) { self.rawValue = rawValue }

  deinit {
    let rawValue = rawValue
    if let pool = closingPool.withLock({ $0 }) {
      pool.submit { _ = close(rawValue) }
    } else {
      close(rawValue)
    }
  }

  func status() throws(FileError) -> stat {
    var status = stat()
    try retryingInterrupts { fstat(rawValue, &status) }
    return status
  }

  /// Leaves the closing to a pool, when the time comes.
  func closeLater(on pool: FileThreadPool) { closingPool.withLock { $0 = pool } }

  /// Writes all readable bytes. Blocks.
  func write(_ buffer: ByteBuffer, at offset: Int) throws(FileError) {
    try buffer.withUnsafeReadableBytes { bytes throws(FileError) in
      var written = 0
      while written < bytes.count {
        let rest = UnsafeRawBufferPointer(rebasing: bytes[written...])
        written += try retryingInterrupts {
          pwrite(rawValue, rest.baseAddress, rest.count, off_t(offset + written))
        }
      }
    }
  }

  /// Blocks until the file's changes are on disk.
  func sync() throws(FileError) { try retryingInterrupts { fsync(rawValue) } }

  /// Takes an exclusive `flock(2)` lock, or returns false if it is held. Closing also releases it.
  func tryLock() throws(FileError) -> Bool {
    do throws(FileError) {
      try retryingInterrupts { flock(rawValue, LOCK_EX | LOCK_NB) }
      return true
    } catch {
      if error.code == EWOULDBLOCK { return false }
      throw error
    }
  }

  func unlock() { _ = flock(rawValue, LOCK_UN) }
}
