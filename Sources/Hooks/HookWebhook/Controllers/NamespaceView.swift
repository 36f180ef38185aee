import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract

/// What one namespace has of a key. Its ``status(explain:)`` shows nothing of other namespaces but counts.
struct NamespaceView {
  /// Returns the answer to a lookup, or nil until there is one. `isUrgent` is false for what may be an ordinary start.
  typealias Explain = (Lookup, _ isUrgent: Bool) -> Lookup.Answer?

  /// The longest lists of a report.
  private static let limits = (holders: 50, queue: 20, problems: 10)

  let namespace: String
  private let view: KeyView
  /// Nil while the store cannot be read.
  private let record: KeyRecord?
  private let waiters: [Holder]
  /// The namespace's Pods that have not ended, in the order of their names.
  private let pods: [ManagedPod]
  private let workloads: [GuardedWorkload]
  /// The namespace's entries that have their turn.
  private let turns: [AdmittedEntry]

  /// Returns one for each namespace with a Pod or a workload of the key.
  ///
  /// - Parameter waiters: The waiting Pods and Jobs of each namespace, in their order.
  static func all(in view: KeyView, _ record: KeyRecord?, waiters: [String: [Holder]]) -> [Self] {
    let pods = Dictionary(grouping: view.pods.filter { !$0.hasEnded }, by: \.reference.namespace)
    let workloads = Dictionary(grouping: view.workloads, by: \.reference.namespace)
    let turns = Dictionary(grouping: view.turns, by: \.entry.reference.namespace)
    let others =
      view.podsWithoutSidecar.map(\.reference.namespace)
      + (view.isGuardOff ? [view.key.namespace] : [])
    return Set(others + pods.keys + workloads.keys + turns.keys + waiters.keys).map { namespace in
      NamespaceView(
        namespace: namespace, view: view, record: record, waiters: waiters[namespace] ?? [],
        pods: pods[namespace]?.sorted { $0.reference.name < $1.reference.name } ?? [],
        workloads: workloads[namespace]?.sorted { $0.reference.name < $1.reference.name } ?? [],
        turns: turns[namespace]?.sorted { $0.entry.reference.name < $1.entry.reference.name } ?? [])
    }
  }

  /// How many Pods run their application with the key.
  var runningCount: Int { pods.count(where: isRunning) }

  /// Whether a Pod of another cluster holds the key.
  var isHeldElsewhere: Bool { record?.holders.contains(where: view.isOfOtherCluster) == true }

  /// Whether the application runs in a Pod without the key.
  var isServedUnguarded: Bool {
    let isAdopting = view.isServedUnguarded && pods.contains { !$0.isLetThrough }
    if view.isGuardOff || isAdopting { return true }
    let byWorkload = Dictionary(grouping: pods, by: \.controller?.workload)
    return workloads.contains { workload in
      let own = byWorkload[workload.workload] ?? []
      return workload.kind != .replicaSet && workload.podCount > own.count
        && workload.availableCount > own.count(where: \.isReady)
    }
  }

  /// Whether something would run but for this key, or a fault.
  var isWanted: Bool {
    lacksAllPods || !missing.isEmpty || turns.contains(where: \.lacksPod)
      || pods.contains { $0.isStaying && !waitsForOtherHook($0) && !isBlocked($0.reference.uid) }
      || waiters.contains { !isBlocked($0.podUID) }
  }

  /// Returns the report.
  func status(explain: Explain) -> KeyStatus {
    var status = KeyStatus(key: view.key.key)
    let holders = (record?.grants ?? []).filter { !$0.isStale && !$0.isClaim }.compactMap(\.holder)
    let own = holders.filter { $0.namespace ?? view.key.namespace == namespace }
      .sorted { ($0.since, $0.pod) < ($1.since, $1.pod) }
    if isFailoverDelayed {
      status.state = .down
    } else if runningCount > 0 || own.contains(where: view.isOfOtherCluster) {
      status.since = own.first.map { RFC3339Timestamp.text(seconds: $0.since) }
    } else if isServedUnguarded {
      status.state = .unguarded
    } else if isWanted {
      status.state = isHeldElsewhere || view.pods.contains(where: isRunning) ? .waiting : .down
    } else {
      status.state = hasPodWithoutSidecar ? .unguarded : .waiting
    }
    status.holders = own.prefix(Self.limits.holders).map {
      .init(name: $0.pod, node: $0.node, state: state(of: $0))
    }
    status.held = holders.count
    status.limit = record?.length ?? pods.first?.capacity
    if case .replica(let name) = record?.witness { status.witness = name }
    // A Pod can wait before the store knows of it, and a workload before it has a Pod.
    let unlisted = pods.filter { pod in
      let isListed =
        record?.hasWaiter(pod.reference.uid) == true
        || view.queue?.entries[pod.reference.uid] != nil
      return pod.isStaying && pod.condition != .withdrawn && !holds(pod) && !isListed
    }
    let queue =
      waiters.prefix(Self.limits.queue).map(Self.name) + unlisted.map { "Pod/\($0.reference.name)" }
      + missing.map { Self.name(of: $0.owner ?? $0.workload) }
    status.queue = Array(queue.prefix(Self.limits.queue))
    status.waiting = waiters.count + unlisted.count + missing.count
    status.problems = problems(explain).prefix(Self.limits.problems).map {
      .init(object: $0, message: Self.steady($1).replacing("\(view.key)", with: view.key.key))
    }
    return status
  }

  /// The workloads that would create a Pod. Their status can lag behind the Pods.
  private var missing: [GuardedWorkload] {
    let byController = Dictionary(grouping: pods, by: \.controller)
    return workloads.filter {
      let own = byController[$0.workload] ?? []
      return own.count < $0.replicas && $0.isMissingPods(beside: own)
    }
  }

  private var lacksAllPods: Bool { !workloads.isEmpty && !pods.contains(where: \.isStaying) }
  private var isFailoverDelayed: Bool { if case .silent = record?.witness { true } else { false } }
  private var hasPodWithoutSidecar: Bool {
    view.podsWithoutSidecar.contains { $0.reference.namespace == namespace }
  }

  /// Returns each workload or Pod that has a problem, with the reason.
  private func problems(_ explain: Explain) -> [(String, String)] {
    var found = view.explanations.filter { $0.key.namespace == namespace }
      .map { (Self.name(of: $0.key), $0.value) }.sorted(by: <)
    found = pods.compactMap(volumeProblem) + found
    let jobs = turns.filter(\.lacksPod).map {
      (WorkloadReference(.job, $0.entry.reference), $0.entry.reference)
    }
    .filter { view.explanations[$0.0] == nil }
    for (workload, object) in (missing.map { ($0.owner ?? $0.workload, $0.reference) } + jobs)
      .prefix(Self.limits.problems)
    {
      guard let answer = explain(.warning(object, filter: "reason=FailedCreate"), true) else {
        continue
      }
      found.append(
        (Self.name(of: workload), "It lacks a Pod. \(answer.message ?? "No Event says why.")"))
    }
    if lacksAllPods, missing.isEmpty, !isServedUnguarded, let first = workloads.first {
      found.append(
        (
          Self.name(of: first.workload),
          "It has no Pod. It is paused, or waits for an old Pod to end."
        ))
    }
    var controllers: Set<WorkloadReference?> = []
    let stalled = pods.filter {
      isStalled($0) && volumeProblem(of: $0) == nil && controllers.insert($0.controller).inserted
    }
    for pod in stalled.prefix(Self.limits.problems) {
      if let reason = reason(for: pod, explain) {
        found.append(("Pod/\(pod.reference.name)", reason))
      }
    }
    let deferred = Dictionary(grouping: pods.filter { $0.condition == .deferred }, by: \.controller)
    found += deferred.compactMap { controller, pods in
      guard let holders = view.unguardedHolders(delaying: controller), !holders.isEmpty else {
        return nil
      }
      return ("Pod/\(pods[0].reference.name)", "It waits. \(holders.explanation(for: namespace))")
    }.sorted(by: <)
    let permanentCount = record.map(view.permanentCount) ?? 0
    for waiter in waiters.prefix(Self.limits.queue) {
      guard let entry = view.queue?.entries[waiter.podUID ?? ""],
        let note = QueueReportRule.reason(for: entry, permanentCount: permanentCount, view).note,
        !found.contains(where: { $1 == note })
      else { continue }
      found.append((Self.name(of: waiter), note))
    }
    let notes = [
      (record == nil, "The store cannot be read, so the holders are unknown."),
      (view.isGuardOff, "The guard is off, so one unguarded Pod has the key."),
      (hasPodWithoutSidecar, "A Pod has no sidecar: see the Event NotGuarded."),
      (
        isFailoverDelayed,
        "Failover is delayed, because the holder and its witness are both silent."
      ),
    ]
    return found + notes.filter(\.0).map { ("Key", $0.1) }
  }

  /// Says why the hook does not have a Pod of an unready node replaced.
  private func volumeProblem(of pod: ManagedPod) -> (String, String)? {
    guard let reason = view.volumeChecks[pod.reference.uid]?.message else { return nil }
    return (
      "Pod/\(pod.reference.name)",
      "Its node \(pod.node ?? "") is not ready, and \(reason). A second mount could corrupt the "
        + "data, so the Pod is left to Kubernetes, which mounts it elsewhere after about six minutes. "
        + "Before that, power the node off and mark it as out of service."
    )
  }

  /// Says what is wrong with a stalled Pod, if that is known.
  private func reason(for pod: ManagedPod, _ explain: Explain) -> String? {
    if view.isStranded(pod) { return "Its node \(pod.node ?? "") is not ready." }
    if pod.isHiddenFromSidecar {
      return "Its application cannot start: see the Event SupervisorNotVisible."
    }
    if isRunning(pod) { return "Its application runs, but is not Ready." }
    if let container = pod.crashedContainer { return "Its container \(container) has crashed." }
    if pod.isPrepared, waitsForOtherHook(pod) { return "It waits for the key of the other hook." }
    let answer = explain(.warning(about: pod), hasFailure(pod))
    // Failed probes can use up the Events that the kubelet sends for a Pod.
    if let message = answer?.message ?? pod.waitingReason { return message }
    return answer == .no && pod.node == nil ? "It has no node. See its schedulingGates." : nil
  }

  private func waitsForOtherHook(_ pod: ManagedPod) -> Bool {
    pod.lacksOtherKey && (pod.hasPrerequisite || holds(pod)) && !pod.isFailing
  }

  /// Whether a Pod lacks more than its turn.
  private func isStalled(_ pod: ManagedPod) -> Bool {
    guard pod.isStaying, !pod.isGated, pod.condition != .withdrawn else { return false }
    if isRunning(pod) { return !pod.isReady && !pod.canComplete }
    if view.queue?.entries[pod.reference.uid] != nil {
      // `CannotStartRule` explains the rest, later, so that an ordinary start costs no lookup.
      return hasFailure(pod)
        && view.explanations[pod.controller ?? WorkloadReference(.pod, pod.reference)] == nil
    }
    let waitsForTurn =
      pod.condition == .deferred || record?.role(of: pod) == .waiter
    return hasFailure(pod) || !pod.isPrepared || !waitsForTurn
  }

  private func hasFailure(_ pod: ManagedPod) -> Bool {
    pod.isFailing || pod.waitingReason != nil || pod.isUnschedulable || view.isStranded(pod)
  }

  private func holds(_ pod: ManagedPod) -> Bool {
    record.map { $0.role(of: pod) == .holder } ?? (pod.stage == .started)
  }

  private func isRunning(_ pod: ManagedPod) -> Bool {
    // A standby's status shows only its label.
    let isStandby = pod.stage == .starting && pod.isStandbyReady
    let hasStarted = pod.stage == .started || isStandby
    // Otherwise each restart in a crash loop would count.
    let isStarting = pod.mayRunApplication && !pod.hasCrashed
    let hasContainer = pod.isReady || isStarting
    let runs = hasContainer && !pod.isFailing && !pod.lacksApplication
    // A permit's holder runs on when it cannot renew.
    let runsOn = view.resource == .permit && pod.stage == .started && !view.isStranded(pod)
    let hasKey = runsOn || holds(pod)
    return hasStarted && runs && hasKey
  }

  /// Whether an entry of the queue waits for something else, which is not this key's fault.
  private func isBlocked(_ uid: String?) -> Bool {
    view.queue?.entries[uid ?? ""].map { $0.size == 0 || $0.obstacle != nil } ?? false
  }

  private func state(of holder: Holder) -> String {
    guard let pod = pods.first(where: { $0.reference.uid == holder.podUID }) else {
      return view.isOfOtherCluster(holder) ? "OtherCluster" : "Gone"
    }
    if view.isStranded(pod) { return "NodeNotReady" }
    if pod.isBeingDeleted { return "Terminating" }
    if isRunning(pod) { return pod.isReady ? "Running" : "NotReady" }
    return pod.isFailing ? "Failing" : "NotStarted"
  }

  private static func name(of waiter: Holder) -> String {
    waiter.pod.hasPrefix("job/") ? "J" + waiter.pod.dropFirst() : "Pod/\(waiter.pod)"
  }

  private static func name(of workload: WorkloadReference) -> String {
    "\(workload.kind)/\(workload.name)"
  }

  /// Leaves out the parts of an Event's message that change with each attempt: a generated name, and the times
  /// in a ``RefusalMessage``.
  private static func steady(_ message: String) -> String {
    var message = message
    for (first, last) in [
      ("(combined from similar events)", ": "), ("Error creating: pods \"", "\" is forbidden: "),
      (" (acquired ", ")"), (" (oldest renewal: ", ")"),
    ] {
      guard let start = message.firstRange(of: first),
        let end = message[start.upperBound...].firstRange(of: last)
      else { continue }
      message.removeSubrange(start.lowerBound..<end.upperBound)
    }
    return message
  }
}
