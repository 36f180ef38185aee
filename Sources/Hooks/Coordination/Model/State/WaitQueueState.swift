/// The FIFO queue of Pods that wait for one lock or semaphore, as part of its ``KeyState``.
///
/// A waiter is dropped unless it renews its entry by joining again in time.
struct WaitQueueState: Sendable, Equatable, Codable {
  private struct Entry: Sendable, Equatable, Codable {
    let id: String
    /// The sort key: a sequence number that is assigned when the waiter first joins.
    let arrival: UInt64
    let pod: Holder
    var renewal: Renewal
  }

  /// In arrival order.
  private var entries: [Entry] = []

  /// The IDs of all entries, whether or not they have expired.
  var ids: [String] { entries.map(\.id) }

  /// Returns the Pods whose entries have not expired, in arrival order.
  func waitingPods(now: Duration) -> [Holder] {
    entries.filter { $0.renewal.expiresAt > now }.map(\.pod)
  }

  /// Adds the waiter or renews its entry, and returns its position. If the queue is full, the waiter
  /// ranks behind all others and is not stored.
  mutating func join(_ waiter: Waiter, _ pod: Holder, _ context: ChangeContext) -> QueuePosition {
    removeExpired(now: context.now)
    let renewal = Renewal(now: context.now, ttl: context.waiterLifetime)
    if let index = entries.firstIndex(where: { $0.id == waiter.id }) {
      if context.now - entries[index].renewal.at.observedAt >= context.waiterRenewalInterval {
        entries[index].renewal = renewal
      }
      return QueuePosition(ahead: index, arrival: entries[index].arrival)
    }
    let arrival = waiter.arrival ?? min(entries.last?.arrival ?? 0, .max - 1) + 1
    guard entries.count < context.maximumWaiters else {
      return QueuePosition(ahead: entries.count, arrival: arrival)
    }
    let index = entries.firstIndex { $0.arrival > arrival } ?? entries.endIndex
    entries.insert(Entry(id: waiter.id, arrival: arrival, pod: pod, renewal: renewal), at: index)
    return QueuePosition(ahead: index, arrival: arrival)
  }

  mutating func leave(_ waiter: Waiter) { entries.removeAll { $0.id == waiter.id } }

  mutating func removeExpired(now: Duration) { entries.removeAll { $0.renewal.expiresAt <= now } }
}
