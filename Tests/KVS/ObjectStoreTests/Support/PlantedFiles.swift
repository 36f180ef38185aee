import Glibc
import NIOCore

@testable import ObjectStore

/// Changes the files of a directory store as another process would, without syncing them.
struct PlantedFiles {
  private let tree: ValueFileTree
  private let store: StoreDirectory

  init(in directory: String) throws {
    store = try StoreDirectory(directory)
    tree = ValueFileTree(root: store.values)
  }

  /// Stores an empty value, which takes one block.
  ///
  /// - Parameter lastUse: In seconds since 1970.
  func add(_ text: String, lastUse: Int = 1) throws {
    let key = try ObjectKey(text)
    let info = ObjectInfo(size: 0, etag: .random(), modified: 0)
    let file = try TemporaryFile(in: store)
    try file.write(ValueHeader(key: key, info: info).bytes, at: 0)
    let time = timespec(tv_sec: lastUse, tv_nsec: 0)
    _ = utimensat(file.directory.rawValue, file.name, [time, time], 0)
    try tree.place(file.name, in: file.directory, at: ValuePath(key))
  }

  func remove(_ text: String) throws { try tree.remove(ValuePath(try ObjectKey(text))) }
}

/// Notices when any process reads the names in a directory.
struct DirectoryReads {
  private let queue = Descriptor(owning: inotify_init1(O_NONBLOCK | O_CLOEXEC))

  init(of path: String) throws {
    guard inotify_add_watch(queue.rawValue, path, UInt32(IN_ACCESS)) >= 0 else {
      throw TestError("cannot watch \(path)")
    }
  }

  /// Returns whether the directory has been read since the last call.
  func take() -> Bool {
    var wasRead = false
    var words = [UInt32](repeating: 0, count: 4096)
    while case let count = read(queue.rawValue, &words, 4 * words.count) / 4, count > 0 {
      var start = 0
      while start < count {
        // The events of the directory's files have a name, whose length is the fourth word.
        if words[start + 3] == 0 { wasRead = true }
        start += 4 + Int(words[start + 3]) / 4
      }
    }
    return wasRead
  }
}
