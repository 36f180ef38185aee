import Core

/// The FIFO queue of Pods that wait for one lock or semaphore, in the in-memory stores that replace
/// Redis or etcd in tests and trials.
///
/// A waiter is dropped unless it renews its entry by joining again within ``Waiter/lifetime``.
struct MemoryWaitQueue: Sendable {
  private struct Entry: Sendable {
    let id: String
    /// The sort key: a sequence number that is assigned when the waiter first joins.
    let arrival: UInt64
    let pod: Holder
    var renewedAt: Duration
  }

  /// In arrival order.
  private var entries: [Entry] = []

  /// Returns the Pods whose entries have not expired, in arrival order.
  func waitingPods(now: Duration) -> [Holder] {
    entries.filter { $0.renewedAt + Waiter.lifetime > now }.map(\.pod)
  }

  /// Adds the waiter or renews its entry, and returns its position.
  mutating func join(_ waiter: Waiter, _ pod: Holder, now: Duration) -> QueuePosition {
    removeExpired(now: now)
    if let index = entries.firstIndex(where: { $0.id == waiter.id }) {
      entries[index].renewedAt = now
      return QueuePosition(ahead: index, arrival: entries[index].arrival)
    }
    let nextArrival = (entries.last?.arrival ?? 0) + 1
    let entry = Entry(
      id: waiter.id, arrival: waiter.arrival ?? nextArrival, pod: pod, renewedAt: now)
    let index = entries.firstIndex { $0.arrival > entry.arrival } ?? entries.endIndex
    entries.insert(entry, at: index)
    return QueuePosition(ahead: index, arrival: entry.arrival)
  }

  mutating func leave(_ waiter: Waiter) { entries.removeAll { $0.id == waiter.id } }

  private mutating func removeExpired(now: Duration) {
    entries.removeAll { $0.renewedAt + Waiter.lifetime <= now }
  }
}

/// Notifies all in-memory waiters that a lock or a permit may be free.
struct WakeupBroadcast: Sendable {
  private let count = Observed(0)

  func signal() { count.update { $0 += 1 } }

  /// Calls `onWakeup` after each later signal, until the task is cancelled. Signals may coalesce.
  func watch(_ onWakeup: @Sendable () -> Void) async {
    var lastSeen = count.current
    while let current = try? await count.first(where: { [lastSeen] in $0 == lastSeen ? nil : $0 }) {
      lastSeen = current
      onWakeup()
    }
  }
}
