import Coordination
import HookFacts
import HookStatus
import Kubernetes

/// Keeps the places of a ``QueuePlan`` in the store's wait queue.
struct QueuePlaces {
  /// The UID of the entry that each place may exist for, by the place's ID.
  private var owners: [String: String] = [:]
  /// Whether the other places are given up, because a sidecar has joined the wait queue behind them.
  private var isYielding = false

  var isEmpty: Bool { owners.isEmpty }

  /// Whether a waiter in the store is a Pod that waits on its node, outside the queue.
  func isRival(_ waiter: Holder, _ queue: KeyQueue) -> Bool {
    let uid = waiter.podUID ?? ""
    return queue.entries[uid] == nil && !owners.values.contains(uid)
  }

  /// Takes or renews the plan's places, and leaves the others.
  mutating func update(
    to plan: QueuePlan, turns: [AdmittedEntry], _ queue: KeyQueue, _ record: KeyRecord
  ) -> [KeyAction] {
    /// The waiters that would get the last permit before this entry.
    func blockers(of entry: QueueEntry) -> ArraySlice<Holder> {
      let ahead = record.waiters.firstIndex { $0.podUID == entry.reference.uid } ?? 0
      return record.waiters.prefix(record.usedCount + ahead >= entry.length ? ahead : 0)
    }
    let isBehind = plan.chosen.contains { !blockers(of: $0.entry).isEmpty }
    isYielding = isBehind || isYielding && !plan.chosen.isEmpty
    let wanted = plan.podPlaces + (isYielding ? [] : plan.otherPlaces)
    // etcd puts each new place last. A sidecar that loses its own place joins again behind it.
    let overtaken = (plan.chosen.map(\.entry) + turns.map(\.entry)).flatMap(blockers)
      .filter { isRival($0, queue) }.compactMap(\.claimID)
    let inherited = turns.flatMap(\.waitingPods).map(\.state).filter(\.isSidecarRunning)
    let kept = Set(wanted.map(\.waiter.id) + inherited.map(\.claimID))
    // Recorded first, because a request that fails may still take effect.
    for (waiter, holder) in wanted { owners[waiter.id] = holder.podUID }
    let joins = wanted.map { KeyAction.join($0, as: $1) }
    // A Job keeps its earlier places until the store shows where the place of its Pod is.
    let present = Set(record.waiters.map(\.podUID))
    let isPlaced = plan.podPlaces.allSatisfy { present.contains($0.holder.podUID) }
    guard isPlaced || !record.waiters.contains(where: { isRival($0, queue) }) else { return joins }
    let left = Set(overtaken).sorted() + owners.keys.filter { !kept.contains($0) }.sorted()
    return joins + left.map { .leave(Waiter(id: $0)) }
  }

  mutating func didLeave(_ waiter: Waiter) { owners[waiter.id] = nil }
}
