import Core

/// The in-memory FIFO wait queue of one key.
struct MemoryWaitQueue: Sendable {
  private struct Member: Sendable {
    let id: String
    let arrival: UInt64
    let holder: Holder
    var lastSeen: Duration
  }

  /// In arrival order.
  private var members: [Member] = []

  /// Returns the live waiters in arrival order.
  func holders(now: Duration) -> [Holder] {
    members.filter { $0.lastSeen + Waiter.lifetime > now }.map(\.holder)
  }

  mutating func join(_ waiter: Waiter, _ holder: Holder, now: Duration) -> QueuePosition {
    prune(now: now)
    if let index = members.firstIndex(where: { $0.id == waiter.id }) {
      members[index].lastSeen = now
      return QueuePosition(ahead: index, arrival: members[index].arrival)
    }
    let next = (members.last?.arrival ?? 0) + 1
    let member = Member(
      id: waiter.id, arrival: waiter.arrival ?? next, holder: holder, lastSeen: now)
    let index = members.firstIndex { $0.arrival > member.arrival } ?? members.endIndex
    members.insert(member, at: index)
    return QueuePosition(ahead: index, arrival: member.arrival)
  }

  mutating func leave(_ waiter: Waiter) { members.removeAll { $0.id == waiter.id } }

  private mutating func prune(now: Duration) {
    members.removeAll { $0.lastSeen + Waiter.lifetime <= now }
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
