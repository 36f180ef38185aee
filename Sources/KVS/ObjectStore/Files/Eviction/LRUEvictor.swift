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
  let reads: ReadLog
  private let limit: SizeLimit
  private let tree: ValueFileTree
  private let ledger: UsageLedger
  /// The size of the protected values, if there can be any. It is locked after `ledger`.
  private let protectedLedger: UsageLedger?
  /// The remaining eviction candidates of the last scan, oldest first; nil before the first scan.
  /// Access times only increase, so every other file is newer than these.
  private let candidates = Mutex<ArraySlice<FileUsage>?>(nil)

  init(_ limit: SizeLimit, directory: StoreDirectory, timeout: Duration) throws(FileError) {
    self.limit = limit
    tree = ValueFileTree(root: directory.values)
    reads = ReadLog(root: directory.values)
    ledger = try UsageLedger(in: directory.root, timeout: timeout)
    protectedLedger =
      limit.protectsValues
      ? try UsageLedger("usage-protected", in: directory.root, timeout: timeout) : nil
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
    try ledger.update { (totals) throws(ObjectStoreError) -> Void in
      let old = FileUsage(path.text, in: tree.root)?.size ?? 0
      let isProtected = limit.isProtected(path.text)
      if size > old, try protectedTotals().used - (isProtected ? old : 0) + size > limit.bytes {
        throw ObjectStoreError(
          .full,
          "the values outside --build-cache-prefix leave no room within --max-store-bytes: "
            + "delete some, or raise the limit")
      }
      try change()
      _ = utimensat(tree.root.rawValue, path.text, FileUsage.currentTimes, 0)
      totals.record(old: old, new: size)
      guard isProtected else { return }
      try protectedLedger?.update { (totals) throws(ObjectStoreError) -> Void in
        totals.record(old: old, new: size)
      }
    }
  }

  /// Evicts the least recently used values until the rest is within the limit.
  func trim(_ cancellation: CancellationFlag) throws(ObjectStoreError) {
    reads.flush()
    try candidates.withLock { (candidates) throws(ObjectStoreError) -> Void in
      // The ledger may be out of date after a crash, or after a run without a limit.
      if candidates == nil { candidates = try scan(cancellation) }
      while try totals().used > limit.bytes {
        try cancellation.check()
        if let oldest = candidates?.first {
          if try evict(oldest, above: limit.bytes) != nil { candidates?.removeFirst() }
        } else {
          candidates = try scan(cancellation)
          if candidates?.isEmpty == true { return }
        }
      }
    }
  }

  /// The disk space that evictions could free, in bytes.
  var evictableBytes: Int { (try? totals().used - protectedTotals().used) ?? 0 }

  /// Evicts the least recently used value whatever the limit, and returns whether there was one.
  func evictOldest() throws(ObjectStoreError) -> Bool {
    try candidates.withLock { (candidates) throws(ObjectStoreError) -> Bool in
      while true {
        if candidates?.first == nil { candidates = try scan(CancellationFlag()) }
        guard let oldest = candidates?.popFirst() else { return false }
        if try evict(oldest, above: .min) == true { return true }
      }
    }
  }

  private func totals() throws(ObjectStoreError) -> UsageLedger.Totals {
    try ledger.update { (totals) throws(ObjectStoreError) -> UsageLedger.Totals in totals }
  }

  private func protectedTotals() throws(ObjectStoreError) -> UsageLedger.Totals {
    try protectedLedger?.update { (totals) throws(ObjectStoreError) -> UsageLedger.Totals in totals
    }
      ?? UsageLedger.Totals()
  }

  private func scan(_ cancellation: CancellationFlag) throws(ObjectStoreError) -> ArraySlice<
    FileUsage
  > {
    let start = try totals()
    let protectedStart = try protectedTotals()
    let found = try UsageScan(of: tree.root, limit, cancellation)
    try protectedLedger?.update { (totals) throws(ObjectStoreError) -> Void in
      totals.correct(scanned: found.protected, since: protectedStart)
    }
    try ledger.update { (totals) throws(ObjectStoreError) -> Void in
      totals.correct(scanned: found.total, since: start)
    }
    return found.oldest[...]
  }

  /// Removes a file unless it was used after the scan, and returns whether it did.
  ///
  /// - Returns: Nil if no more than `bytes` are in use, because another process has made room.
  private func evict(_ file: FileUsage, above bytes: Int) throws(ObjectStoreError) -> Bool? {
    // Freeing the blocks of a large file is slow. This defers it until the ledger is unlocked.
    let descriptor = try? Descriptor(in: tree.root.rawValue, file.path, O_RDONLY | O_NONBLOCK)
    defer { withExtendedLifetime(descriptor) {} }
    return try ledger.update { (totals) throws(ObjectStoreError) -> Bool? in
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
