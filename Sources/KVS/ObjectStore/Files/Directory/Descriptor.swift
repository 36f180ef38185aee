import Glibc
import Synchronization

/// An open file descriptor, which is closed when the last reference to it is released.
final class Descriptor: Sendable {
  /// Files of this size are closed on a thread, because freeing an unlinked file's blocks is slow.
  private static let largeSize = 8 << 20

  let rawValue: CInt
  private let isLarge = Atomic(false)

  init(
    in directory: CInt = AT_FDCWD, _ path: String, _ flags: CInt, mode: mode_t = 0o600
  ) throws(FileError) {
    rawValue = try retryingInterrupts { openat(directory, path, flags | O_CLOEXEC, mode) }
  }

  deinit {
    let rawValue = rawValue
    if isLarge.load(ordering: .relaxed) {
      FileThreadPool.io.submit { _ = close(rawValue) }
    } else {
      close(rawValue)
    }
  }

  func status() throws(FileError) -> stat {
    var status = stat()
    try retryingInterrupts { fstat(rawValue, &status) }
    if status.st_size >= Self.largeSize { isLarge.store(true, ordering: .relaxed) }
    return status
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
