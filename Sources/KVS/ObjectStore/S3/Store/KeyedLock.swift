import Core
import Synchronization

/// Coordinates this process's changes to each key. Across processes, S3's preconditions or
/// ``S3BucketLocks`` do that.
///
/// Conditional writes of a key run one at a time, because all but the first of a race would only
/// fail. That includes all writes that name the version they replace, or take a lock in the bucket.
/// Other writes run concurrently. The sweep (the background removal of an expired value) excludes all writes of its
/// key.
final class KeyedLock: Sendable {
  enum Mode: Sendable {
    case write, conditionalWrite
  }

  private struct Entry {
    var writes = 0
    var hasConditionalWrite = false
    var isBeingSwept = false
    var waiters: [(mode: Mode, isGranted: Observed<Bool>)] = []

    var isIdle: Bool { writes == 0 && !hasConditionalWrite && !isBeingSwept && waiters.isEmpty }

    mutating func tryAcquire(_ mode: Mode) -> Bool {
      if isBeingSwept || mode == .conditionalWrite && hasConditionalWrite { return false }
      if mode == .write { writes += 1 } else { hasConditionalWrite = true }
      return true
    }

    mutating func release(_ mode: Mode) {
      if mode == .write { writes -= 1 } else { hasConditionalWrite = false }
    }

    /// Passes the lock to every waiter that can have it, oldest first.
    mutating func wakeWaiters() {
      let queued = waiters
      waiters = []
      for waiter in queued {
        if tryAcquire(waiter.mode) {
          waiter.isGranted.update { $0 = true }
        } else {
          waiters.append(waiter)
        }
      }
    }
  }

  private let entries = Mutex<[ObjectKey: Entry]>([:])

  /// Runs `body` while holding the key's lock.
  ///
  /// - Throws: `cancelled`, or the error of `body`.
  func withLock<Value>(
    _ key: ObjectKey, _ mode: Mode, _ body: () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    try await acquire(key, mode)
    defer { release(key) { $0.release(mode) } }
    return try await body()
  }

  /// Runs `body` and blocks new writes meanwhile. Returns false at once if the key is in use.
  func withSweepLock(_ key: ObjectKey, _ body: () async -> Bool) async -> Bool {
    let isIdle = entries.withLock { entries in
      guard entries[key] == nil else { return false }
      entries[key] = Entry(isBeingSwept: true)
      return true
    }
    guard isIdle else { return false }
    defer { release(key) { $0.isBeingSwept = false } }
    return await body()
  }

  private func acquire(_ key: ObjectKey, _ mode: Mode) async throws(ObjectStoreError) {
    let isGranted = entries.withLock { entries -> Observed<Bool>? in
      if entries[key, default: Entry()].tryAcquire(mode) { return nil }
      let isGranted = Observed(false)
      entries[key]?.waiters.append((mode, isGranted))
      return isGranted
    }
    guard let isGranted, (try? await isGranted.first { $0 ? true : nil }) == nil else { return }
    entries.withLock { $0[key]?.waiters.removeAll { $0.isGranted === isGranted } }
    // The lock can be granted at the moment of the cancellation.
    if !isGranted.current { throw .cancelled }
  }

  private func release(_ key: ObjectKey, _ change: (inout sending Entry) -> Void) {
    entries.withLock { entries in
      guard var entry = entries[key] else { return }
      change(&entry)
      entry.wakeWaiters()
      entries[key] = entry.isIdle ? nil : entry
    }
  }
}
