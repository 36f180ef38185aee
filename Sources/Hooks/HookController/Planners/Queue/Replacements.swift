import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Counts the permits that the successors of a key's ``LostHolders`` need. Each of its `UnguardedHolders` uses
/// one too, and its successor must not queue behind the Jobs that wait for it to end.
struct Replacements {
  /// Whether a successor is expected.
  private(set) var isPending = false
  /// How many permits are kept for successors, beyond those that the lost Pods still hold.
  private(set) var reservedCount = 0
  /// The UIDs of the lost Pods that their workloads did not want replaced. A later scale-up does not go first.
  private var unwanted: Set<String> = []
  /// Since when each Pod of a release has been seen to crash beside an old Pod that may take over, by UID.
  private var crashedAt: [String: Duration] = [:]

  mutating func update(_ record: KeyRecord, _ view: KeyView) {
    reservedCount = view.unguardedHolders?.count ?? 0
    isPending = reservedCount > 0
    var losses = Dictionary(view.lostHolders.map { ($0.podUID, $0.workload) }) { $1 }
    for pod in view.pods where !pod.isBeingDeleted {
      // The store can show a loss before the Pod does.
      if pod.stage == .started, !view.isStranded(pod), record.role(of: pod) != .holder {
        losses[pod.reference.uid] = pod.replacingWorkload
      }
      // A holder that crashes is not replaced. It gives way.
      if pod.isFailing { losses[pod.reference.uid] = nil }
    }
    for pod in podsWithFallback(view) { losses[pod.reference.uid] = pod.deployment }
    unwanted = unwanted.filter { losses[$0] != nil }
    for uid in unwanted { losses[uid] = nil }
    for (workload, losses) in Dictionary(grouping: losses, by: \.value) {
      let lost = Set(losses.map(\.key))
      let holders = view.pods.filter {
        $0.controller?.workload == workload && [.holder, .claimant].contains(record.role(of: $0))
      }
      let staying = holders.filter { !lost.contains($0.reference.uid) && !$0.isBeingDeleted }
      let listed = view.workloads.first { $0.workload == workload }?.replicas
      // A workload that has not been listed yet may still want its Pods.
      let replicas = listed ?? (view.hasAllWorkloads ? 0 : .max)
      let unguarded = view.unguardedHolders?.count(of: workload) ?? 0
      let expected = min(losses.count, replicas - staying.count - unguarded)
      if expected > 0 { isPending = true }
      // A successor that is deleted before it has started needs a successor too.
      if replicas <= staying.count(where: { $0.stage == .started }) { unwanted.formUnion(lost) }
      reservedCount += max(expected - (holders.count - staying.count), 0)
    }
  }

  /// Returns the Pods whose crash hands the key to another revision of their Deployment, for as long as a key
  /// waits for any successor.
  private mutating func podsWithFallback(_ view: KeyView) -> [ManagedPod] {
    let pods = view.pods.filter { $0.deployment != nil && $0.isStaying }
    let crashed = pods.filter { pod in
      guard pod.runs.crash != nil, !pod.isReady else { return false }
      return pods.contains {
        $0.deployment == pod.deployment && $0.controller != pod.controller && $0.isUntried
      }
    }
    crashedAt = Dictionary(
      crashed.map { ($0.reference.uid, crashedAt[$0.reference.uid] ?? view.now) }
    ) { $1 }
    return crashed.filter {
      view.now < crashedAt[$0.reference.uid, default: view.now] + LostHolders.timeout
    }
  }
}
