import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes

/// Adds the entries that wait to a ``QueuePlan``.
///
/// The namespaces and the Pods that wait on nodes take turns, in the order of the store. A requeued entry
/// comes first once an hour, and otherwise only if none of those wants a permit.
struct QueueOrder {
  /// The entries that could be admitted if their permits were free.
  struct Candidates {
    let queue: KeyQueue
    let turns: [AdmittedEntry]
    let refusals: RefusedWrites
    let permanentCount: Int
    let view: KeyView

    func contains(_ entry: QueueEntry) -> Bool {
      let uid = entry.reference.uid
      guard entry.size > 0, entry.size + permanentCount <= entry.length,
        entry.obstacle != .earlierQueue, !refusals.contains(uid)
      else { return false }
      guard entry.times.isRequeued, let requeuedAt = entry.times.requeuedAt else { return true }
      if entry.isWaiting { return view.hasSettled(entry) }
      // An entry that keeps its Pods could not use a turn before their bar has expired. A time that is
      // further ahead than that comes from a wrong clock.
      return .milliseconds(abs(view.unixMilliseconds - requeuedAt)) >= Notice.lifetime
        && !turns.contains { $0.uid == uid }
    }
  }

  /// The milliseconds between two tries of requeued entries on a busy key.
  private static let retryInterval = 3_600_000

  /// Whether anything waits that has not given way.
  private(set) var isBusy = false
  /// Whether anything waits that has.
  private(set) var hasRequeued = false
  /// The entry that last went before all others for its hourly try.
  private(set) var hourlyUID: String?
  /// The arrival of each namespace's first entry. An entry that overtakes it inherits that.
  private var arrivals: [String: UInt64] = [:]
  /// When the last try of a requeued entry ended, or the first one gave way, in Unix milliseconds.
  private var retriedAt: Int?

  mutating func add(
    _ candidates: Candidates, to plan: inout QueuePlan, _ places: QueuePlaces, _ record: KeyRecord
  ) throws(KeyView.Query) {
    let queue = candidates.queue
    var unplaced = Dictionary(
      queue.fronts(where: candidates.contains).map { ($0.reference.uid, $0) }
    ) { $1 }
    // One without an entry is a Pod that waits on its node.
    var fronts: [(uid: String, entry: QueueEntry?)] = []
    for waiter in record.waiters {
      let entry = unplaced.removeValue(forKey: waiter.podUID ?? "")
      if entry != nil || places.isRival(waiter, queue) {
        fronts.append((waiter.podUID ?? "", entry))
      }
    }
    fronts += unplaced.sorted { $0.value.queuedAt < $1.value.queuedAt }.map { ($0, $1) }
    isBusy = !fronts.isEmpty
    // A Pod can begin to wait just before a Job's Pod ends, so a planned gap is protected in advance.
    let hasRivals = fronts.contains { $0.entry == nil }
    plan.protect(candidates.turns.filter { hasRivals || $0.hasFurtherPods })
    Self.lend(to: candidates, in: &plan)
    // This is what Redis would assign, and in a Lease it is behind all others too.
    let last = UInt64(clamping: candidates.view.unixMilliseconds * 1000)
    try addRequeued(candidates, to: &plan, lastArrival: last)
    let known = exchange(&arrivals, with: [:])
    for (index, (uid, entry)) in fronts.enumerated() {
      guard let entry else {
        plan.addWaiter(uid)
        continue
      }
      let arrival = known[entry.reference.namespace] ?? last + UInt64(index)
      plan.addFront(entry, size: entry.size, arrival: arrival, isNext: index == 0)
      if plan.unserved.contains(uid) { arrivals[entry.reference.namespace] = arrival }
    }
  }

  private mutating func addRequeued(
    _ candidates: Candidates, to plan: inout QueuePlan, lastArrival: UInt64
  ) throws(KeyView.Query) {
    let now = candidates.view.unixMilliseconds
    let isRetrying = candidates.turns.contains { turn in
      let isHourly = turn.uid == hourlyUID && turn.runningCount == 0
      return turn.demand > 0 && (turn.isRetry || isHourly)
    }
    // To a new leader, any old Job that has yet to run may be in its hourly try.
    let old = candidates.turns.filter { !$0.hasRun && $0.entry.queuedAt < now - Self.retryInterval }
    let begun = old.compactMap(\.idleSince).max() ?? 0
    let known = candidates.queue.lastRequeuedAt.map { min(retriedAt ?? max($0, begun), now) }
    retriedAt = isRetrying ? now : known
    let head = candidates.queue.firstRequeued(where: candidates.contains)
    hasRequeued = head != nil
    guard let head, let since = isBusy ? retriedAt : head.times.requeuedAt else { return }
    // On an idle key, only a Job that never fits beside the other tries has to wait for that long.
    if now >= since + Self.retryInterval {
      hourlyUID = head.reference.uid
      return plan.addFront(head, size: 1, arrival: QueuePlan.turnArrival, isNext: false)
    }
    hourlyUID = isRetrying ? hourlyUID : nil
    guard !isBusy else { return }
    let next = candidates.queue.firstRequeued { [plan] in plan.fits($0) && candidates.contains($0) }
    guard let next else { return plan.addRequeued(head, arrival: lastArrival) }
    // A retry could take the quota that a Job is waiting for.
    guard !candidates.turns.contains(where: \.lacksPod), try candidates.view.wasRefused() == false
    else { return }
    plan.addFront(next, size: next.size, arrival: QueuePlan.turnArrival, isNext: false)
  }

  /// A Pod that waits for the key may have the very quota that a Job with the key waits for. Its start
  /// timeout ends that for a Job that runs nothing, so only one that runs lends to a requeued entry.
  private static func lend(to candidates: Candidates, in plan: inout QueuePlan) {
    let view = candidates.view
    guard let lender = candidates.turns.first(where: { $0.lentCount > 0 }) else { return }
    let pods = view.pods.filter {
      !$0.hasEnded && $0.reference.namespace == lender.entry.reference.namespace
    }
    let owners = Set(pods.flatMap { [$0.reference.uid, $0.jobUID] })
    let hasRequeuedPod =
      candidates.queue.firstRequeued {
        owners.contains($0.reference.uid) && $0.job?.hasRun != false
      } != nil
    func canBorrow(_ entry: QueueEntry) -> Bool {
      // The Pod with the quota may in turn wait for a lock that this entry keeps.
      let keepsLock = lender.runningCount > 0 && hasRequeuedPod && entry.hasOtherKey
      return (keepsLock || owners.contains(entry.reference.uid)) && candidates.contains(entry)
    }
    let requeued = lender.runningCount > 0 ? candidates.queue.firstRequeued(where: canBorrow) : nil
    guard let borrower = candidates.queue.fronts(where: canBorrow).first ?? requeued else { return }
    plan.lend(lender.lentCount, to: borrower)
  }
}
