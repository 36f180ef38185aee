import Coordination
import HookFacts
import HookStatus

/// Frees the claims that no Pod can use, while others wait for them.
///
/// - A Pod that has found no node loses its claim, and waits in its turn if it is scheduled later.
/// - A claim has no Pod if a later admission step has refused that, or if the webhook died before it responded.
///   The next admission would take such a claim over, but an entry of the queue needs none.
struct UnusedClaimRule: KeyRule {
  private static let interval = Duration.seconds(3)
  /// How long a Pod has to find a node.
  private static let schedulingTime = Duration.seconds(5)

  private var dueAt: Duration?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let stuck = view.pods.filter(\.isUnschedulable)
    let interval = stuck.isEmpty ? Self.interval : Self.schedulingTime
    dueAt = stuck.isEmpty && !Self.mayWaitForClaim(view) ? nil : dueAt ?? view.now + interval
    guard let due = dueAt, decision.hasReached(due, now: view.now) else { return decision }
    if let record = try view.record(allowsCached: true) {
      let releases = stuck.compactMap { pod in
        record.claim(of: pod).map { KeyAction.release($0, of: pod.reference, .unschedulable) }
      }
      decision.actions = Array(releases.prefix(max(record.shortfall, 0)))
      if record.orphanCount(beside: view.pods, now: view.unixMilliseconds / 1000) > 0 {
        decision.actions.append(.collectClaims)
      }
    }
    dueAt = view.now + interval
    decision.decideAgain(at: dueAt)
    return decision
  }

  /// Whether a Pod or Job waits, although the Pods that have started leave room.
  private static func mayWaitForClaim(_ view: KeyView) -> Bool {
    let isAwaited = view.queue?.hasWaiters == true || view.pods.contains { $0.stage == .starting }
    let capacity = view.pods.map(\.capacity).max() ?? 1
    return isAwaited && view.pods.count { $0.stage == .started } < capacity
  }
}
