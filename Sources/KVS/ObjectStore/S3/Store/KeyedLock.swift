import Synchronization

/// Coordinates this process's changes to each key. Across processes, S3's preconditions or
/// ``S3BucketLocks`` do that.
///
/// Conditional writes of a key run one at a time, because all but the first of a race would only
/// fail. Callers also use that mode before they take a lock in the bucket. Other writes run
/// concurrently. The sweep (the background removal of an expired value) excludes all writes of its
/// key.
final class KeyedLock: Sendable {
  enum Mode: Sendable {
    case write, conditionalWrite
  }

  private struct Entry {
    var writes = 0
    var hasConditionalWrite = false
    var isBeingSwept = false
    var waiters: [(mode: Mode, wakeup: OneShotSignal)] = []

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
        if tryAcquire(waiter.mode) { waiter.wakeup.signal() } else { waiters.append(waiter) }
      }
    }
  }

  private static let maximumWaiters = 1024
  private static let busy = ObjectStoreError(.busy, "too many concurrent writes of the same key")

  private let timeout: Duration
  private let entries = Mutex<[ObjectKey: Entry]>([:])

  /// - Parameter timeout: How long a write waits for the lock.
  init(timeout: Duration) { self.timeout = timeout }

  /// Runs `body` while holding the key's lock.
  ///
  /// - Throws: `busy` if the wait queue is full or the wait times out, `cancelled`, or the error of
  ///   `body`.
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
    let wakeup = try entries.withLock { entries throws(ObjectStoreError) -> OneShotSignal? in
      if entries[key, default: Entry()].tryAcquire(mode) { return nil }
      guard entries[key]?.waiters.count != Self.maximumWaiters else { throw Self.busy }
      let wakeup = OneShotSignal()
      entries[key]?.waiters.append((mode, wakeup))
      return wakeup
    }
    guard let wakeup else { return }
    await wakeup.wait(timeout: timeout)
    let isGranted = entries.withLock { entries in
      guard let index = entries[key]?.waiters.firstIndex(where: { $0.wakeup === wakeup })
      else { return true }
      entries[key]?.waiters.remove(at: index)
      return false
    }
    if !isGranted { throw Task.isCancelled ? .cancelled : Self.busy }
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
