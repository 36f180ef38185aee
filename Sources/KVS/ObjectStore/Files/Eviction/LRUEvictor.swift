import Glibc
import Synchronization

/// Keeps a file store within its size limit by deleting the least recently used values. Blocks.
///
/// A file's modification time is the time of its last use, so the order survives restarts and is
/// the same for all processes. Files are placed and removed only while the ledger (a shared file
/// with the total size) is locked, which also keeps an eviction from removing a value that has just
/// been replaced.
///
/// A value is refused if it would exceed the limit together with the values that are protected.
final class LRUEvictor: Sendable {
  /// The most files that one step of ``trim(_:)`` evicts.
  private static let stepLength = 64
  /// How often a write on a full disk asks a scan that has seen too few evictable files.
  private static let maximumAttempts = 4

  let reads: ReadLog
  private let limit: SizeLimit
  private let tree: ValueFileTree
  private let accounts: UsageAccounts
  private let queue: Mutex<EvictionQueue>

  init(_ limit: SizeLimit, directory: StoreDirectory, timeout: Duration) throws(FileError) {
    self.limit = limit
    tree = ValueFileTree(root: directory.values)
    reads = ReadLog(root: directory.values)
    let accounts = try UsageAccounts(limit, in: directory.root, timeout: timeout)
    self.accounts = accounts
    queue = Mutex(EvictionQueue(root: directory.values, limit, accounts))
  }

  /// Runs `change`, which places or removes the file at `path`, and records the difference.
  ///
  /// - Parameter size: The disk space of the new file in bytes, or 0 for a removal.
  /// - Throws: `full` if no eviction could make room for the file.
  func record(
    at path: ValuePath, size: Int, _ change: () throws(ObjectStoreError) -> Void
  ) throws(ObjectStoreError) {
    if let exempt = limit.exemptDirectory, path.text.hasPrefix("\(exempt)/") {
      return try change()
    }
    reads.flush()
    try accounts.all.update { (totals) throws(ObjectStoreError) -> Void in
      let old = FileUsage(path.text, in: tree.root)?.size ?? 0
      let isProtected = limit.isProtected(path.text)
      if size > old, try protectedBytes() - (isProtected ? old : 0) + size > limit.bytes {
        throw ObjectStoreError(
          .full,
          "the values outside --build-cache-prefix leave no room within --max-store-bytes: "
            + "delete some, or raise the limit")
      }
      try change()
      _ = utimensat(tree.root.rawValue, path.text, FileUsage.currentTimes, 0)
      totals.record(old: old, new: size)
      guard isProtected else { return }
      try accounts.protected?.update { (totals) throws(ObjectStoreError) -> Void in
        totals.record(old: old, new: size)
      }
    }
  }

  /// Evicts values for one that has just been written, but leaves any further excess to
  /// ``trim(_:)``. The work grows with that value, and not with the store.
  ///
  /// - Parameter bytes: The disk space of the new value.
  /// - Returns: Whether ``trim(_:)`` has work to do.
  func makeRoom(for bytes: Int, _ cancellation: CancellationFlag) throws(ObjectStoreError) -> Bool {
    reads.flush()
    return try queue.withLock { (queue) throws(ObjectStoreError) -> Bool in
      if !queue.hasScanned, !queue.isScanning { try queue.advanceScan(cancellation) }
      var freed = 0
      while try isOverLimit() {
        try cancellation.check()
        guard freed < bytes, let oldest = try queue.next(cancellation) else { return true }
        if try evictExcess(oldest, of: &queue) { freed += oldest.size }
      }
      return queue.needsScan
    }
  }

  /// Takes one short step toward a store that has been scanned and is within its limit. It evicts
  /// only in the order of a complete scan.
  ///
  /// - Returns: Whether another step is needed.
  func trim(_ cancellation: CancellationFlag) throws(ObjectStoreError) -> Bool {
    reads.flush()
    return try queue.withLock { (queue) throws(ObjectStoreError) -> Bool in
      if queue.hasScanned, !queue.isScanning {
        for _ in 0..<Self.stepLength {
          try cancellation.check()
          guard try isOverLimit(), let oldest = queue.nextCandidate() else { break }
          _ = try evictExcess(oldest, of: &queue)
        }
        if try isOverLimit() {
          if queue.hasCandidates { return true }
        } else if !queue.needsScan {
          return false
        }
      }
      try queue.advanceScan(cancellation)
      return queue.isScanning || queue.hasCandidates
    }
  }

  /// The disk space that evictions could free, in bytes.
  var evictableBytes: Int { (try? accounts.all.totals().used - protectedBytes()) ?? 0 }

  /// Evicts the least recently used value whatever the limit, and returns whether it found one.
  func evictOldest() throws(ObjectStoreError) -> Bool {
    try queue.withLock { (queue) throws(ObjectStoreError) -> Bool in
      var attempts = 0
      while attempts < Self.maximumAttempts {
        if let oldest = try queue.next(CancellationFlag()) {
          if try evict(oldest, above: .min) == true { return true }
        } else {
          guard queue.isScanning else { return false }
          attempts += 1
        }
      }
      return false
    }
  }

  /// Evicts every value that is not protected.
  func evictAll() throws(ObjectStoreError) {
    while try evictOldest() || queue.withLock({ $0.isScanning }) {}
  }

  private func isOverLimit() throws(ObjectStoreError) -> Bool {
    try accounts.all.totals().used > limit.bytes
  }

  private func protectedBytes() throws(ObjectStoreError) -> Int {
    try accounts.protected?.totals().used ?? 0
  }

  /// Evicts a file if the store is still over its limit, and otherwise returns it to the queue.
  private func evictExcess(
    _ file: FileUsage, of queue: inout EvictionQueue
  ) throws(ObjectStoreError) -> Bool {
    if let isEvicted = try evict(file, above: limit.bytes) { return isEvicted }
    queue.putBack(file)
    return false
  }

  /// Removes a file unless it was used after the scan, and returns whether it did.
  ///
  /// - Returns: Nil if no more than `bytes` are in use, because another process has made room.
  private func evict(_ file: FileUsage, above bytes: Int) throws(ObjectStoreError) -> Bool? {
    // Freeing the blocks of a large file is slow. This defers it until the ledger is unlocked.
    let descriptor = try? Descriptor(in: tree.root.rawValue, file.path, O_RDONLY | O_NONBLOCK)
    defer { withExtendedLifetime(descriptor) {} }
    return try accounts.all.update { (totals) throws(ObjectStoreError) -> Bool? in
      guard totals.used > bytes else { return nil }
      guard let current = FileUsage(file.path, in: tree.root), current.lastUse == file.lastUse
      else { return false }
      guard unlinkat(tree.root.rawValue, file.path, 0) == 0 else {
        throw FileError(code: errno).storeError("cannot evict a value")
      }
      tree.prune(ValuePath.directories(of: file.path))
      totals.record(old: current.size, new: 0)
      limit.onEviction()
      return true
    }
  }
}
