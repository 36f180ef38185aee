import Core
import Glibc
import Synchronization

/// Keeps the files of recently read small values open, so that a repeated read takes one system
/// call.
///
/// A value's file never changes, and an open file keeps its inode number from being reused. If the
/// key's path still leads to that inode, the value is therefore current, whichever process writes.
final class OpenFileCache: Sendable {
  private struct Entry {
    let file: ValueFile
    let path: ValuePath
    let inode: ino_t
  }

  private static let capacity = 128
  /// A read empties the cache this often, so that each value's use is recorded for eviction again.
  private static let intervalMilliseconds = 100

  private let root: Descriptor
  private let state = Mutex<(interval: Int, entries: [ObjectKey: Entry])>((0, [:]))

  /// - Parameter root: The directory of the values.
  init(root: Descriptor) { self.root = root }

  /// Returns a key's file if it is cached and current.
  func file(for key: ObjectKey) -> ValueFile? {
    let interval = SystemTime().unixMilliseconds / Self.intervalMilliseconds
    let entry = state.withLock { state in
      if state.interval != interval {
        state.interval = interval
        state.entries = [:]
      }
      return state.entries[key]
    }
    guard let entry else { return nil }
    var status = stat()
    let exists = fstatat(root.rawValue, entry.path.text, &status, 0) == 0
    return exists && status.st_ino == entry.inode ? entry.file : nil
  }

  /// Adds a file that has just been opened, if it is small and there is room.
  func add(_ file: ValueFile) {
    guard file.isBuffered, state.withLock({ $0.entries.count < Self.capacity }),
      let inode = try? file.reader.inode()
    else { return }
    let entry = Entry(file: file, path: ValuePath(file.key), inode: inode)
    state.withLock { $0.entries[file.key] = entry }
  }

  /// Closes all files, which frees the space of those that were deleted.
  func removeAll() { state.withLock { $0.entries = [:] } }
}
