import Core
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
  /// The outcome of one step of ``makeRoom(for:_:)``.
  struct Room: Sendable {
    /// The bytes that a further step should free for the value.
    let missingBytes: Int
    /// Whether ``trim(_:)`` has work to do.
    let needsTrim: Bool
  }

  /// The most files that one step evicts.
  private static let stepLength = 64
  /// The number of evictions that a step gives up for each step of a scan.
  private static let scanCost = 4
  /// The most steps of a scan that a write on a full disk takes to find a file.
  private static let maximumScanSteps = 64

  /// Returns the most steps that a write takes, which grows with its value and not with the store.
  /// They suffice even if each evicted file has one block, and the scan has to find it first.
  static func maximumSteps(toFree bytes: Int) -> Int {
    1 + bytes / (FileUsage.blockSize * stepLength / 2)
  }

  let reads: ReadLog
  private let limit: SizeLimit
  private let tree: ValueFileTree
  private let accounts: UsageAccounts
  private let queue: Mutex<EvictionQueue>

  init(
    _ limit: SizeLimit, directory: StoreDirectory, timeout: Duration, clock: any TimeSource
  ) throws(FileError) {
    self.limit = limit
    tree = ValueFileTree(root: directory.values)
    reads = ReadLog(root: directory.values)
    let accounts = try UsageAccounts(limit, in: directory.root, timeout: timeout)
    self.accounts = accounts
    queue = Mutex(EvictionQueue(root: directory.values, limit, accounts, clock: clock))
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

  /// Takes one short step toward evicting values for one that has just been written. It leaves any
  /// further excess to ``trim(_:)``.
  ///
  /// - Parameter bytes: The disk space of the new value, less what earlier steps have freed.
  func makeRoom(for bytes: Int, _ cancellation: CancellationFlag) throws(ObjectStoreError) -> Room {
    reads.flush()
    return try queue.withLock { (queue) throws(ObjectStoreError) -> Room in
      if !queue.hasScanned, !queue.isScanning { try queue.advanceScan(cancellation) }
      var missing = bytes
      var budget = Self.stepLength
      while try isOverLimit(queue) {
        try cancellation.check()
        guard missing > 0, budget > 0 else { return Room(missingBytes: missing, needsTrim: true) }
        if let oldest = queue.next(sparingRecent: true) {
          if try evictExcess(oldest, of: &queue) { missing -= oldest.size }
          budget -= 1
        } else {
          try queue.advanceScan(cancellation)
          guard queue.mayHaveFiles else { break }
          budget -= Self.scanCost
        }
      }
      return Room(missingBytes: 0, needsTrim: queue.needsScan)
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
          guard try isOverLimit(queue), let oldest = queue.nextCandidate() else { break }
          _ = try evictExcess(oldest, of: &queue)
        }
        if try isOverLimit(queue) {
          if queue.hasCandidates { return true }
        } else if !queue.needsScan {
          return false
        }
      }
      try queue.advanceScan(cancellation)
      return queue.mayHaveFiles
    }
  }

  /// The disk space that evictions could free, in bytes.
  var evictableBytes: Int { (try? accounts.evictableBytes()) ?? 0 }

  /// Evicts the least recently used value whatever the limit, and returns whether it found one.
  func evictOldest() throws(ObjectStoreError) -> Bool {
    try queue.withLock { (queue) throws(ObjectStoreError) -> Bool in
      var steps = 0
      while steps < Self.maximumScanSteps {
        if let oldest = queue.next(sparingRecent: false) {
          if try evict(oldest, above: .min) == true { return true }
        } else {
          try queue.advanceScan(CancellationFlag())
          guard queue.mayHaveFiles else { return false }
          steps += 1
        }
      }
      return false
    }
  }

  /// Evicts every value that is not protected.
  func evictAll() throws(ObjectStoreError) {
    while try evictOldest() || queue.withLock({ $0.mayHaveFiles }) {}
  }

  private func currentLimit(_ queue: EvictionQueue) -> Int {
    queue.hasScanned ? limit.bytes : limit.bytesBeforeScan
  }

  private func isOverLimit(_ queue: EvictionQueue) throws(ObjectStoreError) -> Bool {
    try accounts.all.totals().used > currentLimit(queue)
  }

  private func protectedBytes() throws(ObjectStoreError) -> Int {
    try accounts.protected?.totals().used ?? 0
  }

  /// Evicts a file if the store is still over its limit, and otherwise returns it to the queue.
  private func evictExcess(
    _ file: FileUsage, of queue: inout EvictionQueue
  ) throws(ObjectStoreError) -> Bool {
    if let isEvicted = try evict(file, above: currentLimit(queue)) { return isEvicted }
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
