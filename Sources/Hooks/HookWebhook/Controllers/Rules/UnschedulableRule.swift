import Coordination

/// Releases the claims of Pods that have found no node, as far as waiters need them. A Pod that is
/// scheduled later waits in its turn.
struct UnschedulableRule: KeyRule {
  private static let interval = Duration.seconds(5)

  private var dueAt: Duration?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let stuck = view.pods.filter(\.isUnschedulable)
    dueAt = stuck.isEmpty ? nil : dueAt ?? view.now + Self.interval
    guard let due = dueAt, decision.hasReached(due, now: view.now) else { return decision }
    if let record = try view.record(allowsCached: true) {
      let releases = stuck.compactMap { pod in
        record.claim(of: pod).map { KeyAction.release($0, of: pod.reference, .unschedulable) }
      }
      decision.actions = Array(releases.prefix(max(record.shortfall, 0)))
    }
    dueAt = view.now + Self.interval
    decision.decideAgain(at: dueAt)
    return decision
  }
}
