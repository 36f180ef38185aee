import Kubernetes
import PodContract

/// Lets the first guarded Pods of a workload request their locks or permits, as its unguarded Pods go.
///
/// A Pod is admitted with the condition `deferred` while its workload has Pods without the sidecar.
/// Each of those counts as a holder, so a rollout can replace them one by one. Nothing defers a Pod
/// later, so no holder is ever stopped.
struct AdoptionRule: KeyRule {
  private struct Progress {
    var unguarded = KeyView.UnguardedPods()
    /// When ``unguarded`` last changed.
    var changedAt: Duration
    var dueAt = Duration.zero
    /// The UIDs of Pods that may have lost the condition although the watch does not show it yet.
    var chosen: Set<String> = []
  }

  /// A rollout that makes no progress is checked less and less often.
  private static let intervals = Duration.seconds(1)...Duration.seconds(15)
  /// Limits the time for which the key's other rules wait.
  private static let workloadsPerDecision = 4

  private var workloads: [ControllerReference?: Progress] = [:]

  /// Whether a deferred Pod's application still runs in an unguarded Pod.
  var isServedUnguarded: Bool { workloads.values.contains(where: \.unguarded.isServing) }

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let deferred = Dictionary(
      grouping: view.pods.filter { $0.condition == .deferred && !$0.isBeingDeleted && !$0.hasEnded }
    ) { $0.controller?.workload }
    workloads = workloads.filter { deferred[$0.key] != nil }
    for workload in deferred.keys where workloads[workload] == nil {
      workloads[workload] = Progress(changedAt: view.now)
    }
    let due = workloads.filter { $1.dueAt <= view.now }.sorted { $0.value.dueAt < $1.value.dueAt }
    for (workload, var progress) in due.prefix(Self.workloadsPerDecision) {
      decision.actions += try Self.advance(deferred[workload] ?? [], of: workload, &progress, view)
      let interval = (view.now - progress.changedAt) / 20
      progress.dueAt =
        view.now + min(max(interval, Self.intervals.lowerBound), Self.intervals.upperBound)
      workloads[workload] = progress
    }
    decision.decideAgain(at: workloads.values.map(\.dueAt).min())
    return decision
  }

  private static func advance(
    _ waiting: [ManagedPod], of workload: ControllerReference?, _ progress: inout Progress,
    _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    var unguarded = KeyView.UnguardedPods()
    if let controller = waiting.compactMap(\.controller).max(by: { $0.name < $1.name }) {
      guard let found = try view.unguardedPods(of: controller) else { return [] }
      unguarded = found
    }
    if exchange(&progress.unguarded, with: unguarded) != unguarded { progress.changedAt = view.now }
    // Another workload's Jobs take up no room, or a long queue would keep the rollout from finishing.
    let guardedCount = view.pods.count {
      $0.condition != .deferred && !$0.hasEnded
        && ($0.controller?.workload == workload || $0.isPermanent && $0.stage == .started)
    }
    progress.chosen.formIntersection(waiting.map(\.reference.uid))
    // Two leaders would choose the same Pods, and a patch that has failed is repeated.
    func rank(_ pod: ManagedPod) -> (Int, String) {
      (progress.chosen.contains(pod.reference.uid) ? 0 : 1, pod.reference.name)
    }
    return waiting.sorted { rank($0) < rank($1) }.enumerated().map { index, pod in
      guard unguarded.count == 0 || unguarded.count + guardedCount + index < pod.capacity else {
        return .report(pod.reference, .deferred(behind: unguarded))
      }
      progress.chosen.insert(pod.reference.uid)
      return .setCondition(pod.reference, nil)
    }
  }
}
