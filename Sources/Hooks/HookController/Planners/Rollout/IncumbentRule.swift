import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Finds the workloads that were already running when others' Pods began to count as `UnguardedHolders`. Their
/// new Pods do not wait for those, so that a key which is shared by mistake takes nothing down.
///
/// A workload has no Pod for a moment in a drain, when the leader may change too. So the store keeps a notice for
/// each such workload, which outlasts an hour without a Pod.
struct IncumbentRule: KeyRule {
  private struct Record {
    var isIncumbent: Bool?
    var postAt = Duration.zero
  }

  private static let renewalInterval = Duration.seconds(600)
  private static let retryInterval = Duration.seconds(2)

  private(set) var workloads: Set<WorkloadReference> = []
  /// What the store has, as far as this leader has read or written it.
  private var records: [Notice: Record] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let known = exchange(&records, with: [:])
    workloads = []
    guard let unguarded = view.unguardedHolders, !unguarded.isEmpty else { return decision }
    let pods = Dictionary(
      grouping: view.pods.filter { !$0.canComplete && !$0.hasEnded },
      by: \.controller?.templateOwner)
    let others = unguarded.counts.keys.filter { !["Pod", "Job", "CronJob"].contains($0.kind) }
    for workload in Set(pods.keys.compactMap(\.self) + others.map(\.templateOwner)) {
      let notice = Self.notice(for: workload, view)
      var record = known[notice] ?? Record()
      let isRunning =
        unguarded.count(of: workload) > 0 || Self.runs(workload, with: pods[workload] ?? [], view)
      // This is decided once, because a new workload also runs if there is room for some of its Pods.
      if record.isIncumbent == nil {
        record.isIncumbent = isRunning ? true : try view.isPosted(notice)
      }
      if record.isIncumbent == nil { decision.decideAgain(at: view.now + Self.retryInterval) }
      if isRunning, record.isIncumbent == true, decision.hasReached(record.postAt, now: view.now) {
        decision.actions.append(.post(notice))
        record.postAt = view.now + Self.retryInterval
        decision.decideAgain(at: record.postAt)
      }
      if record.isIncumbent == true { workloads.insert(workload) }
      records[notice] = record
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .post(let notice) = action { records[notice]?.postAt = now + Self.renewalInterval }
  }

  /// Whether a workload has Pods that may run, and lacks none for want of room.
  private static func runs(_ workload: WorkloadReference, with pods: [ManagedPod], _ view: KeyView)
    -> Bool
  {
    let count = pods.count(where: \.isLetThrough)
    let replicas = view.workloads.first { $0.workload == workload }?.replicas ?? pods.count
    return count > 0 && count >= min(replicas, pods.count, pods[0].capacity)
  }

  /// A workload that is deleted and created again is new. Only the name of a custom one is known.
  private static func notice(for workload: WorkloadReference, _ view: KeyView) -> Notice {
    let uid = view.guardRequests.first { $0.workload.templateOwner == workload }?.reference.uid
    let id = "\(view.key)/\(workload.namespace)/\(workload.kind)/\(uid ?? workload.name)"
    return Notice(.incumbent, key: view.key, subject: Token(id).publicID)
  }
}
