import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// What one namespace has of a key: what runs, and what is wanted.
struct NamespaceView {
  let namespace: String
  let view: KeyView
  let findings: KeyFindings
  /// Nil while the store cannot be read.
  let record: KeyRecord?
  /// The namespace's waiting Pods and Jobs, in their order.
  let waiters: [Holder]
  /// The namespace's Pods that have not ended, in the order of their names.
  let pods: [ManagedPod]
  let workloads: [GuardedWorkload]
  /// The namespace's entries that have their turn.
  let turns: [AdmittedEntry]

  /// Returns one for each namespace with a Pod or a workload of the key.
  ///
  /// - Parameter waiters: The waiting Pods and Jobs of each namespace, in their order.
  static func all(
    in view: KeyView, _ findings: KeyFindings, _ record: KeyRecord?, waiters: [String: [Holder]]
  ) -> [Self] {
    let pods = Dictionary(grouping: view.pods.filter { !$0.hasEnded }, by: \.reference.namespace)
    let workloads = Dictionary(grouping: view.workloads, by: \.reference.namespace)
    let turns = Dictionary(grouping: findings.turns, by: \.entry.reference.namespace)
    let others =
      view.podsWithoutSidecar.map(\.reference.namespace)
      + (view.isGuardOff ? [view.key.namespace] : [])
    return Set(others + pods.keys + workloads.keys + turns.keys + waiters.keys).map { namespace in
      NamespaceView(
        namespace: namespace, view: view, findings: findings, record: record,
        waiters: waiters[namespace] ?? [],
        pods: pods[namespace]?.sorted { $0.reference.name < $1.reference.name } ?? [],
        workloads: workloads[namespace]?.sorted { $0.reference.name < $1.reference.name } ?? [],
        turns: turns[namespace]?.sorted { $0.entry.reference.name < $1.entry.reference.name } ?? [])
    }
  }

  /// The Pods that hold the key, in all namespaces.
  var allHolders: [Holder] {
    (record?.grants ?? []).filter { !$0.isStale && !$0.isClaim }.compactMap(\.holder)
  }

  /// The namespace's holders. The oldest comes first.
  var holders: [Holder] {
    allHolders.filter { $0.namespace ?? view.key.namespace == namespace }
      .sorted { ($0.since, $0.pod) < ($1.since, $1.pod) }
  }

  /// Whether a Pod of another cluster holds the key.
  var isHeldElsewhere: Bool { view.isHeldElsewhere(in: record) }

  /// Whether the application runs in a Pod without the key.
  var isServedUnguarded: Bool {
    let isAdopting = findings.isServedUnguarded && pods.contains { !$0.isLetThrough }
    if view.isGuardOff || isAdopting { return true }
    let byWorkload = Dictionary(grouping: pods, by: \.controller?.workload)
    return workloads.contains { workload in
      let own = byWorkload[workload.workload] ?? []
      return workload.kind != .replicaSet && workload.podCount > own.count
        && workload.availableCount > own.count(where: \.isReady)
    }
  }

  /// The Pods that needed the key only to start, and whose applications have started.
  var startedPods: [ManagedPod] {
    (view.settledPods.filter { $0.reference.namespace == namespace } + pods)
      .filter { $0.need == .over && $0.isStaying && !view.isStranded($0) }
  }

  /// Whether something would run but for this key, or a fault.
  var isWanted: Bool {
    lacksAllPods || !missing.isEmpty || turns.contains(where: \.lacksPod)
      || pods.contains { $0.isStaying && !waitsForOtherHook($0) && !isBlocked($0.reference.uid) }
      || waiters.contains { !isBlocked($0.podUID) }
  }

  /// The workloads that would create a Pod. Their status can lag behind the Pods.
  var missing: [GuardedWorkload] {
    let byController = Dictionary(grouping: pods, by: \.controller)
    return workloads.filter {
      let own = byController[$0.workload] ?? []
      return own.count < $0.replicas && $0.isMissingPods(beside: own)
    }
  }

  var lacksAllPods: Bool { !workloads.isEmpty && !pods.contains(where: \.isStaying) }
  var isFailoverDelayed: Bool { if case .silent = record?.witness { true } else { false } }
  var podsWithoutSidecar: [ObjectReference] {
    view.podsWithoutSidecar.map(\.reference).filter { $0.namespace == namespace }
  }

  func pod(of holder: Holder) -> ManagedPod? { pods.first { $0.reference.uid == holder.podUID } }

  func holds(_ pod: ManagedPod) -> Bool {
    record.map { $0.role(of: pod) == .holder } ?? (pod.stage == .started)
  }

  /// Whether a Pod runs its application with the key, Ready or not.
  func isRunning(_ pod: ManagedPod) -> Bool {
    // A service has not started while it migrates, however long that takes.
    if pod.need == .toStart, !pod.canComplete { return false }
    // The application of an idle Pod that is Ready is a native sidecar.
    let runs = pod.activity == .running || pod.activity == .idle && pod.isReady
    // A permit's holder runs on when it cannot renew.
    let runsOn = view.resource == .permit && pod.stage == .started && !view.isStranded(pod)
    let hasKey = runsOn || holds(pod)
    return runs && hasKey && !pod.lacksApplication && (pod.isReady || !pod.lacksOtherKey)
  }

  func waitsForOtherHook(_ pod: ManagedPod) -> Bool {
    pod.lacksOtherKey && (pod.hasPrerequisite || holds(pod)) && !pod.isFailing
  }

  /// Whether an entry of the queue waits for something else, which is not this key's fault.
  private func isBlocked(_ uid: String?) -> Bool {
    view.queue?.entries[uid ?? ""].map { $0.size == 0 || $0.obstacle != nil } ?? false
  }
}
