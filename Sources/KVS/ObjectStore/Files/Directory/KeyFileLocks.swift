import Core
import Glibc
import Synchronization

/// Serializes the writers of each key across all processes that share the directory.
///
/// Keys are hashed onto a fixed number of locks. Each is a mutex within the process, and a
/// `flock(2)` on a file between processes. The kernel releases the latter if a process dies.
final class KeyFileLocks: Sendable {
  // Part of the on-disk format: processes with different counts would not exclude each other.
  private static let count = 64

  private let locks: [Lock]

  private final class Lock: Sendable {
    let file: Mutex<Descriptor>

    init(_ file: Descriptor) { self.file = Mutex(file) }
  }

  /// Creates all lock files up front, so that deletes still work on a full disk.
  init(_ directory: Descriptor) throws(FileError) {
    var locks: [Lock] = []
    for lockIndex in 0..<Self.count {
      locks.append(Lock(try Descriptor(in: directory.rawValue, "\(lockIndex)", O_RDWR | O_CREAT)))
    }
    self.locks = locks
  }

  /// Runs `body` while holding the key's lock. Blocks while another thread of this process holds
  /// it.
  ///
  /// - Returns: Nil if another process holds the lock.
  func tryWithLock<Value: Sendable>(
    _ key: ObjectKey, _ body: () throws(ObjectStoreError) -> Value
  ) throws(ObjectStoreError) -> Value? {
    let lockIndex = FNV1a.hash64(key.text.utf8) % UInt64(Self.count)
    let lock = locks[Int(lockIndex)]
    return try lock.file.withLock { (file) throws(ObjectStoreError) -> Value? in
      let isLocked = try withStoreError("cannot lock a key") { () throws(FileError) in
        try file.tryLock()
      }
      if !isLocked { return nil }
      defer { file.unlock() }
      return try body()
    }
  }
}
