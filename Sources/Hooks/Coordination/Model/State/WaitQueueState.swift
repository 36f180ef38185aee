/// The FIFO queue of Pods that wait for one lock or semaphore, as part of its ``KeyState``.
///
/// A waiter is dropped unless it renews its entry by joining again in time. Where writes are
/// expensive, entries live long. A *liveness check* then finds dead waiters when they begin to matter:
/// while something is free, every entry must be renewed within a short timeout.
struct WaitQueueState: Sendable, Equatable, Codable {
  private struct Entry: Sendable, Equatable, Codable {
    let id: String
    /// The sort key: a sequence number that is assigned when the waiter first joins.
    let arrival: UInt64
    let pod: Holder
    var renewal: Renewal
  }

  private enum CodingKeys: String, CodingKey {
    case entries
    case livenessCheck = "rollCall"
  }

  /// In arrival order.
  private var entries: [Entry] = []
  /// When the liveness check began, and its timeout.
  private var livenessCheck: Renewal?

  /// The IDs of all entries, whether or not they have expired.
  var ids: [String] { entries.map(\.id) }

  /// Returns the Pods whose entries have not expired, in arrival order.
  func waitingPods(now: Duration) -> [Holder] {
    entries.filter { expiry(of: $0) > now }.map(\.pod)
  }

  /// Adds the waiter or renews its entry, and returns its position. An earlier arrival moves the entry
  /// forward. If the queue is full, the waiter ranks behind all others and is not stored.
  mutating func join(_ waiter: Waiter, _ pod: Holder, _ context: ChangeContext) -> QueuePosition {
    removeExpired(now: context.now)
    // An entry that would overtake none stays as it is, which saves a write.
    if let arrival = waiter.arrival, let index = entries.firstIndex(where: { $0.id == waiter.id }),
      arrival < entries[index].arrival, index > 0, entries[index - 1].arrival >= arrival
    {
      entries.remove(at: index)
    }
    let renewal = Renewal(ttl: context.waiterLifetime, context)
    if let index = entries.firstIndex(where: { $0.id == waiter.id }) {
      let lifetime = livenessCheck?.ttl ?? context.waiterLifetime
      let isDue = expiry(of: entries[index]) - context.now <= lifetime * 2 / 3
      if isDue || context.livenessCheckTimeout == nil { entries[index].renewal = renewal }
      return QueuePosition(ahead: index, arrival: entries[index].arrival)
    }
    let arrival = waiter.arrival ?? min(entries.last?.arrival ?? 0, .max - 1) + 1
    guard entries.count < context.maximumWaiters else {
      return QueuePosition(ahead: entries.count, arrival: arrival)
    }
    // A waiter that brings the arrival 1 is ahead of all that have not brought one.
    let index =
      entries.firstIndex { $0.arrival > arrival || $0.arrival == waiter.arrival }
      ?? entries.endIndex
    entries.insert(Entry(id: waiter.id, arrival: arrival, pod: pod, renewal: renewal), at: index)
    return QueuePosition(ahead: index, arrival: arrival)
  }

  mutating func leave(_ waiter: Waiter) { entries.removeAll { $0.id == waiter.id } }

  mutating func removeExpired(now: Duration) { entries = entries.filter { expiry(of: $0) > now } }

  /// Begins or ends the liveness check.
  ///
  /// - Parameter isFree: Whether the first waiter could acquire now.
  mutating func updateLivenessCheck(isFree: Bool, _ context: ChangeContext) {
    // An entry that has missed the liveness check must not return when that ends.
    if livenessCheck != nil, !isFree { removeExpired(now: context.now) }
    guard isFree, !entries.isEmpty, let timeout = context.livenessCheckTimeout else {
      return livenessCheck = nil
    }
    if livenessCheck == nil { livenessCheck = Renewal(ttl: timeout, context) }
  }

  private func expiry(of entry: Entry) -> Duration {
    guard let livenessCheck else { return entry.renewal.expiresAt }
    let lastSeen = max(entry.renewal.at.observedAt, livenessCheck.at.observedAt)
    return min(entry.renewal.expiresAt, lastSeen + livenessCheck.ttl)
  }
}
