import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Says whether a key's application runs in one namespace, and what is wrong. The `Lock` or `Semaphore`, and so
/// `status` and the operator's page, and the gauge of running applications all show this one result.
struct KeyDiagnosis {
  /// Returns the answer to a lookup, or nil until there is one. `isUrgent` is false for what may be an ordinary start.
  typealias Explain = (Lookup, _ isUrgent: Bool) -> Lookup.Answer?
  /// A problem, and the `Kind/name` of what has it.
  typealias Finding = (object: String, problem: Problem)

  /// The longest lists of a report.
  private static let limits = (holders: 50, queue: 20, problems: 10)
  /// How many Pods without the sidecar are asked whether they run.
  private static let maximumUnguardedLookups = 3

  let facts: NamespaceView
  private(set) var state = KeyStatus.State.running
  /// A key that is down has at least one.
  private(set) var problems: [Finding] = []
  /// Whether the application runs in a Pod without the key, or in another cluster.
  private(set) var isServedElsewhere = false
  /// How many Pods count for the alert that nothing runs. One that has restarted after a crash counts only once
  /// it is Ready, or each run of a crash loop would reset that alert.
  let steadyCount: Int

  private var view: KeyView { facts.view }
  private var findings: KeyFindings { facts.findings }

  init(_ facts: NamespaceView, explain: Explain) {
    self.facts = facts
    let running = facts.pods.filter(facts.isRunning)
    steadyCount = running.count { $0.isReady || $0.runs.crash == nil }
    let started = facts.startedPods
    let isRunning =
      !running.isEmpty || !started.isEmpty || facts.holders.contains(where: view.isOfOtherCluster)
    var isUnguarded = steadyCount == 0 && facts.isServedUnguarded
    if !isRunning, !isUnguarded, facts.isWanted {
      isUnguarded = facts.podsWithoutSidecar.sorted { $0.name < $1.name }
        .prefix(Self.maximumUnguardedLookups).contains { explain(.isServing($0), true) == .yes }
    }
    isServedElsewhere = isUnguarded || facts.isHeldElsewhere || started.contains(where: \.isReady)
    if facts.isFailoverDelayed {
      state = .down
    } else if isRunning {
      state = .running
    } else if isUnguarded {
      state = .unguarded
    } else if facts.isWanted {
      let isUsed = facts.isHeldElsewhere || view.pods.contains(where: facts.isRunning)
      state = isUsed ? .waiting : .down
    } else {
      state = facts.podsWithoutSidecar.isEmpty ? .waiting : .unguarded
    }
    problems = facts.pods.compactMap(volumeProblem) + workloadProblems(explain)
    problems += podProblems(explain)
    let (ofQueue, ofKey) = (queueProblems, keyProblems)
    // What keeps an entry waiting does not explain a holder that runs nothing.
    if state == .down, problems.isEmpty, ofKey.isEmpty, ofQueue.isEmpty || !facts.holders.isEmpty {
      problems = [nextStep]
    }
    problems += ofQueue + ofKey
  }

  /// The report. It shows nothing of other namespaces but counts.
  var status: KeyStatus {
    var status = KeyStatus(key: view.key.key)
    let holders = facts.holders
    status.state = state
    if state == .running {
      status.since = holders.first.map { RFC3339Timestamp.text(seconds: $0.since) }
    }
    status.holders = holders.prefix(Self.limits.holders).map {
      .init(name: $0.pod, node: $0.node, state: state(of: $0))
    }
    status.held = facts.allHolders.count
    status.limit = facts.record?.length ?? facts.pods.first?.capacity
    if case .replica(let name) = facts.record?.witness { status.witness = name }
    // A Pod can wait before the store knows of it, and a workload before it has a Pod.
    let unlisted = facts.pods.filter { pod in
      let isListed =
        facts.record?.hasWaiter(pod.reference.uid) == true
        || view.queue?.entries[pod.reference.uid] != nil
      return pod.isStaying && pod.need != .over && pod.condition != .withdrawn && !facts.holds(pod)
        && !isListed && !view.isStranded(pod)
    }
    let missing = facts.missing
    var queue = facts.waiters.prefix(Self.limits.queue).map { Self.name(of: $0) }
    queue += unlisted.map { Self.name(of: $0) }
    queue += missing.map { Self.name(of: $0.owner ?? $0.workload) }
    status.queue = Array(queue.prefix(Self.limits.queue))
    status.waiting = facts.waiters.count + unlisted.count + missing.count
    let wording = Wording(key: view.key, namespace: facts.namespace, isForStatus: true)
    status.problems = problems.prefix(Self.limits.problems).map {
      .init(object: $0.object, message: wording.describe($0.problem))
    }
    return status
  }

  // MARK: Workloads

  /// The workloads that lack a Pod, each with the object that gets Kubernetes' Events about that.
  private var creators: [(workload: WorkloadReference, object: ObjectReference)] {
    let jobs = facts.turns.filter(\.lacksPod).map(\.entry.reference)
      .map { (workload: WorkloadReference(.job, $0), object: $0) }
      .filter { findings.problems[$0.workload] == nil }
    return facts.missing.map { (workload: $0.owner ?? $0.workload, object: $0.reference) } + jobs
  }

  private func workloadProblems(_ explain: Explain) -> [Finding] {
    var found: [Finding] = findings.problems.filter { $0.key.namespace == facts.namespace }
      .map { (object: Self.name(of: $0.key), problem: $0.value) }
    found.sort { $0.object < $1.object }
    for (workload, object) in creators.prefix(Self.limits.problems) {
      guard let answer = explain(.warning(object, .creation), true) else {
        continue
      }
      let last = facts.pods.first {
        $0.jobUID == object.uid && !$0.hasEnded && $0.application >= .failed
      }
      let ending = answer.message == nil ? last.map { Problem.podEnding($0.reference.name) } : nil
      found.append((Self.name(of: workload), ending ?? .podMissing(warning: answer.message)))
    }
    if facts.lacksAllPods, facts.missing.isEmpty, !facts.isServedUnguarded,
      let first = facts.workloads.first
    {
      found.append((Self.name(of: first.workload), .noPod))
    }
    return found
  }

  // MARK: Pods

  /// Returns the problem of one Pod for each controller.
  private func podProblems(_ explain: Explain) -> [Finding] {
    var found: [Finding] = []
    var controllers: Set<WorkloadReference?> = []
    let stalled = facts.pods.filter {
      isStalled($0) && volumeProblem(of: $0) == nil && controllers.insert($0.controller).inserted
    }
    for pod in stalled.prefix(Self.limits.problems) {
      if pod.activity == .mainFailed, pod.runs.crash == nil, facts.holds(pod) {
        found.append((Self.name(of: pod), .onlyOthersRun))
      }
      if let problem = problem(of: pod, explain) { found.append((Self.name(of: pod), problem)) }
    }
    controllers = []
    for pod in facts.pods
    where pod.condition == .deferred && controllers.insert(pod.controller).inserted {
      let holders = view.unguardedHolders(delaying: pod.controller, incumbents: findings.incumbents)
      guard let holders, !holders.isEmpty else { continue }
      found.append((Self.name(of: pod), .waitsForUnguardedHolders(holders)))
    }
    return found
  }

  /// Says why the hook does not have a Pod of an unready node replaced.
  private func volumeProblem(of pod: ManagedPod) -> Finding? {
    switch view.volumeChecks[pod.reference.uid] {
    case .message(let reason)?:
      (Self.name(of: pod), .unsafeVolume(node: pod.node ?? "", reason: reason))
    case .movable? where state == .down && view.eviction(of: pod) != .forced:
      (Self.name(of: pod), .podKeepsDisks(node: pod.node ?? ""))
    // The replacement of a Pod on shared storage runs without a move.
    case .immovable(let reason)? where state == .down:
      (Self.name(of: pod), .immovableVolume(node: pod.node ?? "", reason: reason))
    case .no? where state == .down && view.resource == .permit && !pod.hasOtherSidecar:
      (Self.name(of: pod), .permitOnLostNode(pod.node ?? ""))
    default: nil
    }
  }

  /// Whether something other than the key keeps a Pod from running, or from being Ready.
  private func isStalled(_ pod: ManagedPod) -> Bool {
    guard pod.isStaying, !pod.isGated, pod.need != .over else { return false }
    if facts.isRunning(pod) {
      return !pod.isReady && (!pod.canComplete || pod.unrecoveredContainer != nil)
    }
    if pod.activity == .mainFailed, facts.holds(pod) { return true }
    if pod.condition == .withdrawn { return false }
    if view.queue?.entries[pod.reference.uid] != nil {
      // The queue explains the rest, later, so that an ordinary start costs no lookup.
      return hasFailure(pod)
        && findings.problems[pod.controller ?? WorkloadReference(.pod, pod.reference)] == nil
    }
    let waitsForTurn = pod.condition == .deferred || facts.record?.role(of: pod) == .waiter
    return hasFailure(pod) || !pod.isPrepared || !waitsForTurn
  }

  private func hasFailure(_ pod: ManagedPod) -> Bool {
    pod.isFailing || pod.waitingReason != nil || pod.isUnschedulable || view.isStranded(pod)
  }

  /// Says what is wrong with a stalled Pod, if that is known.
  private func problem(of pod: ManagedPod, _ explain: Explain) -> Problem? {
    if view.isStranded(pod) {
      let mayRunOn = view.resource == .permit && pod.stage == .started && !pod.hasOtherSidecar
      return mayRunOn ? .permitOnLostNode(pod.node ?? "") : .nodeNotReady(pod.node ?? "")
    }
    if pod.isHiddenFromSidecar { return .hiddenFromSidecar }
    if let container = pod.slowContainer, pod.unrecoveredContainer == nil, facts.holds(pod),
      !pod.isDown, !pod.cannotStart, !pod.lacksOtherKey, !pod.lacksApplication
    {
      return .slow(container, since: facts.record?.grant(boundTo: pod.reference.uid)?.holder?.since)
    }
    if facts.isRunning(pod) { return .notReady(crashedContainer: pod.unrecoveredContainer) }
    if let container = pod.crashedContainer {
      let othersRun = pod.activity == .mainFailed && facts.holds(pod)
      return .crashed(container: container, othersRun: othersRun)
    }
    if pod.isPrepared, facts.waitsForOtherHook(pod) { return .waitsForOtherHook }
    let step: Lookup.WarningKind = pod.node == nil ? .scheduling : .startupOrSidecar
    let answer = explain(.warning(pod.reference, step), hasFailure(pod))
    // Failed probes can use up the Events that the kubelet sends for a Pod.
    if let message = answer?.message ?? pod.waitingReason { return .cannotStart(warning: message) }
    return answer == .no && pod.node == nil ? .notScheduled : nil
  }

  private func state(of holder: Holder) -> String {
    guard let pod = facts.pod(of: holder) else {
      return view.isOfOtherCluster(holder) ? "OtherCluster" : "Gone"
    }
    if view.isStranded(pod) { return "NodeNotReady" }
    if pod.isBeingDeleted { return "Terminating" }
    if facts.isRunning(pod) { return pod.isReady ? "Running" : "NotReady" }
    return pod.isDown ? "Failing" : "NotStarted"
  }

  // MARK: The queue and the key

  /// Has each reason once, for the first entry that it applies to.
  private var queueProblems: [Finding] {
    let permanentCount = facts.record.map(view.permanentCount) ?? 0
    var seen: Set<WaitReason> = [.behindOthers]
    return facts.waiters.prefix(Self.limits.queue).compactMap { waiter -> Finding? in
      guard let uid = waiter.podUID, let entry = view.queue?.entries[uid],
        let reason = WaitReason(
          of: entry, refusal: findings.refusedEntries[uid], permanentCount: permanentCount, view),
        seen.insert(reason).inserted
      else { return nil }
      return (Self.name(of: waiter), .wait(reason))
    }
  }

  private var keyProblems: [Finding] {
    var found: [Problem] = []
    if facts.record == nil { found.append(.storeUnreadable) }
    if view.isGuardOff { found.append(.guardOff) }
    if !facts.podsWithoutSidecar.isEmpty { found.append(.podWithoutSidecar) }
    if facts.isFailoverDelayed { found.append(.failoverDelayed) }
    return found.map { ("Key", $0) }
  }

  /// What a key waits for that is down without a known fault, as between two Pods.
  private var nextStep: Finding {
    if let holder = facts.holders.first {
      guard let pod = facts.pod(of: holder) else { return (Self.name(of: holder), .holderGone) }
      return (Self.name(of: pod), pod.isBeingDeleted ? .holderTerminating : .holderNotStarted)
    }
    if !facts.allHolders.isEmpty { return ("Key", .heldByOtherNamespaces) }
    guard let creator = creators.first else { return ("Key", .noHolder) }
    return (Self.name(of: creator.workload), .podAwaited)
  }

  private static func name(of holder: Holder) -> String {
    holder.pod.hasPrefix("job/") ? "J" + holder.pod.dropFirst() : "Pod/\(holder.pod)"
  }

  private static func name(of pod: ManagedPod) -> String { "Pod/\(pod.reference.name)" }

  private static func name(of workload: WorkloadReference) -> String {
    "\(workload.kind)/\(workload.name)"
  }
}
