import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Keeps one Pod of an older revision gated for each new Pod that is starting in its place.
///
/// The old ReplicaSet replaces the Pod that a ``Handover`` has deleted. Kubernetes removes that replacement once
/// the new Pod is available. Until then, it is the Pod to fall back to.
struct HeldReplacements: Sendable {
  /// How long a successor may leave a free key untaken.
  private static let handoverTime = Duration.seconds(2)
  private static let interval = Duration.seconds(1)

  private var freeSince: Duration?

  /// - Parameter starting: The Pods of the newest revision that have neither crashed nor are held back.
  mutating func hold(
    for starting: [ManagedPod], in rollout: Rollout, _ view: KeyView, _ step: inout RolloutStep
  ) throws(KeyView.Query) {
    let wasFreeSince = freeSince.take()
    let held = step.holds.pods
    let old = rollout.revisions.dropLast().flatMap { rollout.pods(of: $0.workload) }
      .filter { !held.contains($0.reference.uid) }
    let gated = old.filter(\.isGated)
    guard let capacity = gated.first?.capacity else { return }
    let record = try view.record(allowsCached: true)
    var successors = starting.filter {
      $0.isLetThrough && $0.condition != .withdrawn && !view.isStranded($0)
    }
    var freeCount = 0
    if let record {
      if record.usedCount < capacity {
        let since = wasFreeSince ?? view.now
        freeSince = since
        let isOverdue = step.decision.hasReached(since + Self.handoverTime, now: view.now)
        if isOverdue { freeCount = capacity - record.usedCount }
      }
      // A sidecar that has released after a last run is not silent.
      for pod in successors where record.role(of: pod) != .holder && pod.condition != .lastRun {
        let isSilent = freeCount > 0 || record.role(of: pod) == .absent
        if isSilent, let node = pod.node { step.holds.silentNodes.insert(node) }
      }
      successors.removeAll { record.role(of: $0) == .absent }
    }
    let replicas = min(rollout.deployment?.replicas ?? .max, capacity)
    let lacking = replicas - successors.count - (old.count - gated.count)
    let preparing = old.count { !$0.isGated && record?.role(of: $0) != .holder }
    let kept = gated.dropFirst(max(lacking, freeCount - preparing, 0))
    step.holds.add(kept)
    // No watch reports that a grant has expired.
    if !kept.isEmpty { step.decision.decideAgain(at: view.now + Self.interval) }
  }
}
