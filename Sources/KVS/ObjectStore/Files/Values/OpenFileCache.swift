import Core
import Glibc
import NIOCore
import NIOPosix
import Synchronization

/// Keeps the files of recently read values open, so that a repeated read of a small one takes one
/// system call.
///
/// A value's file never changes, and loses its only link when the key is written or deleted. While
/// it keeps that link, the value is therefore current, whichever process writes.
final class OpenFileCache: Sendable {
  private struct Entry {
    let file: ValueFile
    /// The file's `st_ctim`, which shows that its link is still the same one.
    let changeTime: timespec
  }

  private static let capacity = 128
  /// The cache is emptied this soon, so that each value's use is recorded for eviction again, and
  /// the space of deleted files is freed.
  private static let lifetime = TimeAmount.milliseconds(100)

  private let entries = Mutex<[ObjectKey: Entry]>([:])

  /// Returns a key's file if it is cached and current.
  func file(for key: ObjectKey) -> ValueFile? {
    let entry = entries.withLock { $0[key] }
    guard let entry, let status = try? entry.file.reader.status(), status.st_nlink == 1 else {
      return nil
    }
    let time = status.st_ctim
    return time.tv_sec == entry.changeTime.tv_sec && time.tv_nsec == entry.changeTime.tv_nsec
      ? entry.file : nil
  }

  /// Adds a file that has just been opened, if there is room.
  func add(_ file: ValueFile) {
    guard file.reader.access != .blocking, entries.withLock({ $0.count < Self.capacity }),
      let status = try? file.reader.status()
    else { return }
    let entry = Entry(file: file, changeTime: status.st_ctim)
    let (wasEmpty, _) = entries.withLock { ($0.isEmpty, $0.updateValue(entry, forKey: file.key)) }
    guard wasEmpty else { return }
    MultiThreadedEventLoopGroup.singleton.any().scheduleTask(in: Self.lifetime) { self.removeAll() }
  }

  /// Closes all files, which frees the space of those that were deleted. That can block, and so
  /// happens outside the lock.
  func removeAll() { _ = entries.withLock { exchange(&$0, with: [:]) } }
}
