import CLinux
import Core
import Glibc
import Synchronization

/// The blocking operations of ``FileObjectStore``, which runs them on a ``FileThreadPool``.
final class BlockingFileStore: Sendable {
  let directory: StoreDirectory
  let locks: KeyFileLocks
  let tree: ValueFileTree
  let openFiles = OpenFileCache()
  let indexes: DirectoryIndexes
  let clock: any TimeSource
  /// Nil if the store has no size limit.
  let evictor: LRUEvictor?
  private let access: FileReader.Access
  /// How long a caller waits for the disk.
  let timeout: Duration
  /// Whether changes are synced to the disk.
  let isDurable: Bool
  private let hasExpiringValues: Atomic<Bool>

  init(
    _ directory: StoreDirectory, evictor: LRUEvictor?, indexes: DirectoryIndexes, isDurable: Bool,
    timeout: Duration, clock: any TimeSource
  ) throws(FileError) {
    self.indexes = indexes
    self.isDurable = isDurable
    self.timeout = timeout
    self.evictor = evictor
    self.directory = directory
    self.clock = clock
    locks = try KeyFileLocks(directory.locks)
    tree = ValueFileTree(root: directory.values)
    access = try directory.access()
    hasExpiringValues = Atomic(directory.hasExpiryMarker)
  }

  /// Opens a key's file, even if the value has expired.
  ///
  /// - Throws: `corrupt`, or an I/O error.
  func open(_ key: ObjectKey, blocking: Bool) throws(ObjectStoreError) -> ValueFile.OpenResult {
    let result = try ValueFile.open(key, in: directory.values, access: access, blocking: blocking)
    if case .missing = result {
      try withStoreError("cannot read a value", directory.checkIsInPlace)
    }
    return result
  }

  /// Returns a value's metadata, or nil if it is missing or has expired.
  func info(_ key: ObjectKey) throws(ObjectStoreError) -> ObjectInfo? {
    guard case .value(let file) = try open(key, blocking: true) else { return nil }
    return file.info.isExpired(at: clock.objectTime) ? nil : file.info
  }

  func check(_ condition: WriteCondition, for key: ObjectKey) throws(ObjectStoreError) {
    // An unconditional change must be able to replace a corrupt file.
    if condition == .none { return }
    let current: ObjectInfo?
    do throws(ObjectStoreError) {
      current = try info(key)
    } catch {
      // `If-Match: *` and the ETag from a listing also name a value that cannot be read.
      guard error.isUnreadableValue, condition.holds(for: .unreadable) else { throw error }
      return
    }
    guard condition.holds(for: current) else { throw .conditionFailed(condition) }
  }

  /// Renames a completed file to its key's path, if the condition holds.
  ///
  /// - Returns: False, without any change, if another process holds the key's lock.
  func publish(
    _ file: TemporaryFile, as key: ObjectKey, if condition: WriteCondition,
    _ cancellation: CancellationFlag
  ) throws(ObjectStoreError) -> Bool {
    try withLockedKey(key, "cannot commit a value", cancellation) {
      path throws(ObjectStoreError) in
      try check(condition, for: key)
      try changeFile(at: path, to: file, "cannot commit a value") { () throws(FileError) in
        try tree.place(file.name, in: file.directory, at: path)
      }
    }
  }

  /// Deletes a value if the condition holds. Returns false if another process holds the key's lock.
  func remove(_ key: ObjectKey, if condition: WriteCondition, _ cancellation: CancellationFlag)
    throws(ObjectStoreError) -> Bool
  {
    try withLockedKey(key, "cannot delete a value", cancellation) { path throws(ObjectStoreError) in
      try check(condition, for: key)
      try changeFile(at: path, "cannot delete a value") { () throws(FileError) in
        try tree.remove(path)
      }
    }
  }

  /// Removes a value that is expired when checked under the key's lock. Returns whether it did.
  func removeExpired(_ key: ObjectKey) throws(ObjectStoreError) -> Bool {
    let path = ValuePath(key)
    let isRemoved = try locks.tryWithLock(key) { () throws(ObjectStoreError) in
      guard case .value(let file) = try open(key, blocking: true),
        file.info.isExpired(at: clock.objectTime)
      else { return false }
      try changeFile(at: path, "cannot remove an expired value") { () throws(FileError) in
        try tree.remove(path)
      }
      return true
    }
    return isRemoved ?? false
  }

  /// Whether this or another process has ever stored a value with an expiry.
  var mayExpire: Bool { hasExpiringValues.load(ordering: .relaxed) || directory.hasExpiryMarker }

  /// Records that the store has values with an expiry. Call it before publishing one.
  func markExpiring() throws(ObjectStoreError) {
    if hasExpiringValues.load(ordering: .relaxed) { return }
    try withStoreError("cannot create the expiry marker") { () throws(FileError) in
      try directory.markExpiring()
    }
    hasExpiringValues.store(true, ordering: .relaxed)
  }

  /// Runs a repeatable operation. While it finds the disk full, a store with a size limit evicts a
  /// value and repeats it.
  ///
  /// - Parameter bytes: The space that the caller still needs. Nothing is evicted if that much
  ///   cannot be freed.
  func makingRoom<Value>(
    for bytes: Int = 0, _ operation: () throws(ObjectStoreError) -> Value
  ) throws(ObjectStoreError) -> Value {
    while true {
      do throws(ObjectStoreError) {
        return try operation()
      } catch {
        openFiles.removeAll()
        guard let evictor, (error.cause as? FileError)?.isOutOfSpace == true, !error.mayHaveRun,
          bytes - evictor.evictableBytes <= linux_available_bytes(directory.path),
          try evictor.evictOldest()
        else { throw error }
      }
    }
  }

  /// Places or removes a file, and accounts for it if the store has a size limit.
  private func changeFile(
    at path: ValuePath, to file: TemporaryFile? = nil, _ operation: String,
    _ body: () throws(FileError) -> Void
  ) throws(ObjectStoreError) {
    // The next read of each value must be recorded as later than this change.
    defer { openFiles.removeAll() }
    guard let evictor else { return try withStoreError(operation, body) }
    let size = file.flatMap { FileUsage($0.name, in: $0.directory) }?.size ?? 0
    try evictor.record(at: path, size: size) { () throws(ObjectStoreError) in
      try withStoreError(operation, body)
    }
  }

  private func withLockedKey(
    _ key: ObjectKey, _ operation: String, _ cancellation: CancellationFlag,
    _ body: (ValuePath) throws(ObjectStoreError) -> Void
  ) throws(ObjectStoreError) -> Bool {
    let path = ValuePath(key)
    // Keeping the old file open defers the slow freeing of its blocks until the lock is released.
    let previous = try? Descriptor(in: directory.values.rawValue, path.text, O_RDONLY | O_NONBLOCK)
    if (try? previous?.status().st_size) ?? 0 >= 8 << 20 { previous?.closeLater(on: .deletions) }
    defer { withExtendedLifetime(previous) {} }
    let done = try locks.tryWithLock(key) { () throws(ObjectStoreError) in
      // A change that its caller has given up could undo a later one.
      try cancellation.check()
      try body(path)
      return true
    }
    guard done == true else { return false }
    guard isDurable else { return true }
    // Syncing outside the lock is safe: the next writer sees this change and syncs it too.
    try withStoreError(operation, mayHaveRun: true) { () throws(FileError) in
      try tree.sync(path)
    }
    return true
  }
}
