import Kubernetes
import PodContract

/// Lets the Pods with the condition `deferred` request their locks or permits.
///
/// - A Pod is admitted with it while its workload has Pods without the sidecar. Each of those counts as a
///   holder, so a rollout can replace them one by one.
/// - So is a Pod while another revision of its Deployment has one. It keeps the condition until it is
///   prepared, so that a Pod that cannot start takes nothing from one that can.
///
/// Nothing defers a Pod later, so no holder is ever stopped.
struct DeferralRule: KeyRule {
  private struct Progress {
    var unguarded = Lookup.UnguardedPods()
    /// When ``unguarded`` last changed.
    var changedAt: Duration
    var dueAt = Duration.zero
  }

  /// A rollout that makes no progress is checked less and less often.
  private static let intervals = Duration.seconds(1)...Duration.seconds(15)

  private var workloads: [WorkloadReference?: Progress] = [:]
  /// The UIDs of Pods that may have lost the condition although the watch does not show it yet.
  private var chosen: Set<String> = []

  /// Whether a deferred Pod's application still runs in an unguarded Pod.
  var isServedUnguarded: Bool { workloads.values.contains(where: \.unguarded.isServing) }

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let controllers = Set(view.pods.filter { !$0.hasEnded }.compactMap(\.controller))
    let revisions = Dictionary(grouping: controllers, by: \.workload)
    let pods = view.pods.filter { pod in
      pod.condition == .deferred && !pod.isBeingDeleted && !pod.hasEnded
        && (pod.isPrepared || pod.controller.flatMap { revisions[$0.workload]?.count } ?? 1 == 1)
    }
    chosen.formIntersection(pods.map(\.reference.uid))
    let deferred = Dictionary(grouping: pods) { $0.controller?.workload }
    let known = exchange(&workloads, with: [:])
    for (workload, waiting) in deferred {
      var progress = known[workload] ?? Progress(changedAt: view.now)
      let isDue = view.now >= progress.dueAt
      if let owner = waiting.compactMap(\.controller).max(by: { $0.name < $1.name }) {
        if case .pods(let unguarded) = view.answers[.unguardedPods(owner)] {
          decision.actions += advance(waiting, of: workload, beside: unguarded, &progress, view)
        } else if isDue {
          decision.actions.append(.lookUp(.unguardedPods(owner)))
        }
      } else if isDue {
        decision.actions += advance(waiting, of: workload, beside: .init(), &progress, view)
      }
      let interval = (view.now - progress.changedAt) / 20
      let next = view.now + min(max(interval, Self.intervals.lowerBound), Self.intervals.upperBound)
      progress.dueAt = isDue ? next : min(progress.dueAt, next)
      workloads[workload] = progress
    }
    decision.decideAgain(at: workloads.values.map(\.dueAt).min())
    return decision
  }

  private mutating func advance(
    _ waiting: [ManagedPod], of workload: WorkloadReference?,
    beside unguarded: Lookup.UnguardedPods,
    _ progress: inout Progress, _ view: KeyView
  ) -> [KeyAction] {
    if exchange(&progress.unguarded, with: unguarded) != unguarded { progress.changedAt = view.now }
    // The Jobs of one CronJob look unrelated. They take up no room of another workload, or a long queue
    // would keep its rollout from finishing.
    let guardedCount = view.pods.count { pod in
      let isOwn = pod.controller?.workload == workload
      let isRequesting = pod.condition != .deferred || !isOwn && chosen.contains(pod.reference.uid)
      let isRelated = isOwn || pod.controller?.kind == "Job" && workload?.kind == "Job"
      return isRequesting && !pod.hasEnded
        && (isRelated || pod.isPermanent && pod.stage == .started)
    }
    // Two leaders would choose the same Pods, and a patch that has failed is repeated.
    func rank(_ pod: ManagedPod) -> (Int, String) {
      (chosen.contains(pod.reference.uid) ? 0 : 1, pod.reference.name)
    }
    var actions: [KeyAction] = []
    for (index, pod) in waiting.sorted(by: { rank($0) < rank($1) }).enumerated() {
      guard unguarded.count == 0 || unguarded.count + guardedCount + index < pod.capacity else {
        actions.append(.report(pod.reference, .deferred(behind: unguarded)))
        continue
      }
      chosen.insert(pod.reference.uid)
      // Admission does not set the limit for a deferred Pod, so set it now.
      if view.resource == .permit { actions.append(.setLength(pod.capacity)) }
      actions.append(.setCondition(pod.reference, nil))
    }
    return actions
  }
}
