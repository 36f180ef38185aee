import Core

/// The line of those who wait for one key, as a value: the rules without a store.
struct MemoryLine: Sendable {
  private struct Member: Sendable {
    let id: String
    let arrival: UInt64
    let holder: Holder
    var seen: Duration
  }

  /// The first first.
  private var members: [Member] = []

  /// Who waits, the first first.
  func holders(now: Duration) -> [Holder] {
    members.filter { $0.seen + Waiter.lifetime > now }.map(\.holder)
  }

  mutating func join(_ waiter: Waiter, _ holder: Holder, now: Duration) -> Place {
    prune(now: now)
    if let index = members.firstIndex(where: { $0.id == waiter.id }) {
      members[index].seen = now
      return Place(ahead: index, arrival: members[index].arrival)
    }
    let next = (members.last?.arrival ?? 0) + 1
    let member = Member(id: waiter.id, arrival: waiter.arrival ?? next, holder: holder, seen: now)
    let index = members.firstIndex { $0.arrival > member.arrival } ?? members.endIndex
    members.insert(member, at: index)
    return Place(ahead: index, arrival: member.arrival)
  }

  mutating func leave(_ waiter: Waiter) { members.removeAll { $0.id == waiter.id } }

  private mutating func prune(now: Duration) {
    members.removeAll { $0.seen + Waiter.lifetime <= now }
  }
}

/// Tells all who wait that something has become free.
struct MemoryTurns: Sendable {
  private let count = Observed(0)

  func come() { count.update { $0 += 1 } }

  /// Calls `onTurn` for every turn from now on, until the task is cancelled.
  func watch(_ onTurn: @Sendable () -> Void) async {
    var seen = count.current
    while let turn = try? await count.first(where: { [seen] in $0 == seen ? nil : $0 }) {
      seen = turn
      onTurn()
    }
  }
}
