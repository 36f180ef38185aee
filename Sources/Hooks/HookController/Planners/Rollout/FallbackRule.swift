import Coordination
import Core
import HookFacts
import Kubernetes
import PodContract

/// Lets the old revision of a Deployment run again if the new one fails after a handover.
///
/// The old ReplicaSet replaces the Pod that ``RolloutRule`` has deleted. That replacement stays gated while a new
/// Pod is starting in its place, and Kubernetes removes it once that is available. If the new Pod keeps crashing,
/// its revision has had its try: the store records that, and its Pods leave the key to older revisions.
///
/// The label `withdrawn` stops nothing. A sidecar obeys it only while its application does not run.
struct FallbackRule: KeyRule {
  /// What is known about one try of a ReplicaSet.
  private struct Attempt {
    var hasFailed: Bool
    /// When each Pod was first seen to have crashed as a holder, by UID.
    var crashedAt: [String: Duration] = [:]
    /// The UIDs of the Pods that have been available since they got the key.
    var available: Set<String> = []
    var recordAt = Duration.zero
    var reportAt = Duration.zero
  }

  /// A Pod has failed if it is down this long after its first crash. The kubelet restarts it twice in that time.
  private static let crashTime = Duration.seconds(15)
  /// How long a successor may leave a free key untaken.
  private static let handoverTime = Duration.seconds(2)
  private static let interval = Duration.seconds(1)
  private static let recordInterval = Duration.seconds(300)

  private(set) var holds = RolloutHolds()
  /// What is wrong with each Deployment whose newest revision has failed.
  private(set) var failures: [WorkloadReference: RolloutProblem] = [:]
  /// By `GuardedWorkload.revisionID`.
  private var attempts: [String: Attempt] = [:]
  /// When each Pod's label may be written again, by UID.
  private var labelAt: [String: Duration] = [:]
  private var freeSince: Duration?
  /// The Deployments whose further updates need no longer wait, since when, and when to wake them next.
  private var wakes: [WorkloadReference: (since: Duration, dueAt: Duration)] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    holds = RolloutHolds()
    failures = [:]
    // `AdoptionRule` holds all Pods back meanwhile.
    guard view.hasAllPods, view.hasAllWorkloads else { return decision }
    let rollouts = Rollout.all(in: view).filter {
      $0.revisions.count > 1 || $0.pods.contains { $0.condition == .withdrawn }
    }
    if rollouts.isEmpty {
      self = FallbackRule()
      return decision
    }
    let ids = Set(rollouts.flatMap(\.revisions).map(\.revisionID))
    attempts = attempts.filter { ids.contains($0.key) }
    labelAt = labelAt.filter { view.now < $1 }
    let wasFreeSince = freeSince.take()
    let earlierWakes = exchange(&wakes, with: [:])
    for rollout in rollouts {
      try followUpdate(of: rollout, earlierWakes[rollout.workload], view, &decision)
      for index in rollout.revisions.indices {
        try judge(rollout.revisions[index], of: rollout, after: index, view, &decision)
      }
      try holdReplacements(of: rollout, wasFreeSince: wasFreeSince, view, &decision)
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .post(let notice) = action {
      attempts[notice.subject]?.recordAt = now + Self.recordInterval
    }
  }

  /// Explains why a further update waits, and lets it go on when `ReplicaSetAdmission` no longer refuses that.
  private mutating func followUpdate(
    of rollout: Rollout, _ earlier: (since: Duration, dueAt: Duration)?, _ view: KeyView,
    _ decision: inout Decision
  ) throws(KeyView.Query) {
    // With a large surge, the further update has Pods already.
    let hasFurtherUpdate = rollout.revisions.count > (rollout.current == nil ? 1 : 2)
    guard hasFurtherUpdate, let old = rollout.revisions.first, old.availableCount < old.replicas
    else { return }
    let left = HandoverTimer.timeLeft(
      for: old.workload, among: view.pods, try view.record(allowsCached: true),
      now: view.unixMilliseconds)
    guard left <= .zero else {
      holds.reasons[rollout.workload] = .updateWaits(forRevision: old.revision ?? 0)
      return decision.decideAgain(at: view.now + left)
    }
    var wake = earlier ?? (view.now, view.now + Self.interval)
    if decision.hasReached(wake.dueAt, now: view.now) {
      // Another replica's clock or cache can lag, and a wake can fail.
      wake.dueAt = view.now + (view.now - wake.since)
      decision.decideAgain(at: wake.dueAt)
      decision.actions.append(.wake(old.workload))
    }
    wakes[rollout.workload] = wake
  }

  // MARK: Failures

  /// Finds out whether a revision has failed, and keeps its Pods from the room of the `count` older ones if so.
  private mutating func judge(
    _ revision: GuardedWorkload, of rollout: Rollout, after count: Int, _ view: KeyView,
    _ decision: inout Decision
  ) throws(KeyView.Query) {
    let pods = rollout.pods(of: revision.workload).filter { !$0.isPlaceholder }
    guard count > 0 else { return label(pods, withdrawing: [], view, &decision) }
    let id = revision.revisionID
    if attempts[id] == nil { attempts[id] = try view.hasFailed(id).map { Attempt(hasFailed: $0) } }
    guard var attempt = attempts[id] else {
      holds.add(pods)
      holds.revisions.insert(revision.workload)
      return decision.decideAgain(at: view.now + Self.interval)
    }
    let others = view.pods.count {
      $0.deployment != rollout.workload && $0.isPermanentHolder
    }
    let wanted = rollout.revisions.prefix(count).map(\.replicas).reduce(0, +)
    let room = max((pods.first?.capacity ?? 1) - others - wanted, 0)
    // A Pod that takes nothing from an old one restarts as it would without the guard.
    let isSuperseded = rollout.deployment?.revision ?? .max > revision.revision ?? 0
    if try hasFailedPod(
      among: pods, of: revision, isSuperseded: isSuperseded, &attempt, view, &decision),
      pods.count > room
    {
      attempt.hasFailed = true
    }
    var withdrawn: [ManagedPod] = []
    if attempt.hasFailed {
      withdrawn = Array(pods.sorted { Self.rank($0) < Self.rank($1) }.dropFirst(room))
      holds.add(withdrawn)
      holds.revisions.insert(revision.workload)
      publish(&attempt, of: revision, rollout, view, &decision)
    } else if !attempt.crashedAt.isEmpty, pods.count > room {
      // After a failed liveness probe, the kubelet restarts too quickly for the Pod to be seen down. So a run
      // that has begun is the last. No further Pod of the revision takes the key meanwhile.
      let record = try view.record(allowsCached: true)
      withdrawn = pods.filter { pod in
        if let since = attempt.crashedAt[pod.reference.uid] {
          return view.now >= since + Self.crashTime
        }
        return record.map { $0.role(of: pod) != .holder } ?? false
      }
      holds.add(withdrawn)
    }
    label(pods, withdrawing: withdrawn, view, &decision)
    attempts[id] = attempt
  }

  /// Whether a Pod keeps crashing that has not been available.
  private mutating func hasFailedPod(
    among pods: [ManagedPod], of revision: GuardedWorkload, isSuperseded: Bool,
    _ attempt: inout Attempt,
    _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) -> Bool {
    let uids = Set(pods.map(\.reference.uid))
    let ready = pods.filter(\.isReady).map(\.reference.uid)
    if revision.availableCount >= ready.count { attempt.available.formUnion(ready) }
    attempt.available.formIntersection(uids)
    attempt.crashedAt = attempt.crashedAt.filter { [available = attempt.available] in
      uids.contains($0.key) && !available.contains($0.key)
    }
    var hasFailed = false
    for pod in pods where !pod.isReady && pod.condition != .deferred && !view.isStranded(pod) {
      let uid = pod.reference.uid
      // The other hook's placeholder can have this key, and wait for its own for good.
      let cannotRun = pod.isFailing || pod.lacksApplication
      guard cannotRun || pod.hasCrashed else { continue }
      guard let record = try view.record(allowsCached: true) else {
        decision.decideAgain(at: view.now + Self.interval)
        continue
      }
      // A container can also end while it waits, which says nothing about the application.
      let holdsKey = [.holder, .claimant].contains(record.role(of: pod))
      if !holdsKey { attempt.available.remove(uid) }
      if pod.lacksApplication { decision.decideAgain(at: view.now + Self.interval) }
      if holdsKey, !attempt.available.contains(uid), attempt.crashedAt[uid] == nil {
        attempt.crashedAt[uid] = view.now
      }
      guard let since = attempt.crashedAt[uid] else { continue }
      // A Pod that has given way by itself would need another handover.
      if !holdsKey { holds.revisions.insert(revision.workload) }
      // Kubernetes removes such a revision as soon as the old one is available, which would leave no Event.
      if !holdsKey, isSuperseded { hasFailed = true }
      let isDown = cannotRun || !holdsKey
      if decision.hasReached(since + Self.crashTime, now: view.now), isDown { hasFailed = true }
    }
    return hasFailed
  }

  private mutating func publish(
    _ attempt: inout Attempt, of revision: GuardedWorkload, _ rollout: Rollout, _ view: KeyView,
    _ decision: inout Decision
  ) {
    if decision.hasReached(attempt.recordAt, now: view.now) {
      decision.actions.append(.post(Notice(.failed, key: view.key, subject: revision.revisionID)))
      attempt.recordAt = view.now + Self.interval
      decision.decideAgain(at: attempt.recordAt)
    }
    guard let deployment = rollout.deployment, rollout.revisions.last == revision else { return }
    let pods = rollout.pods(of: revision.workload)
    var cause: RolloutProblem.Failure =
      pods.contains(where: \.lacksApplication) ? .lacksOtherKey : .cannotStart
    if let pod = pods.first(where: \.hasCrashed), let container = pod.crashedContainer {
      cause = .crash(pod: pod.reference.name, container: container)
    }
    let problem = RolloutProblem.revisionFailed(
      revision.revision ?? 0, cause, deployment: deployment.reference.name,
      fallback: rollout.revisions.first?.revision ?? 0)
    failures[rollout.workload] = problem
    guard decision.hasReached(attempt.reportAt, now: view.now) else { return }
    attempt.reportAt = view.now + PodReport.repeatInterval
    decision.decideAgain(at: attempt.reportAt)
    decision.actions.append(.reportRollout(deployment, problem))
  }

  /// Makes `withdrawn` the only Pods with that label. A deferred Pod needs none.
  private mutating func label(
    _ pods: [ManagedPod], withdrawing withdrawn: [ManagedPod], _ view: KeyView,
    _ decision: inout Decision
  ) {
    let uids = Set(withdrawn.map(\.reference.uid))
    for pod in pods where pod.condition != .deferred && !view.isOnDeadNode(pod) {
      let uid = pod.reference.uid
      guard uids.contains(uid) != (pod.condition == .withdrawn) else { continue }
      decision.decideAgain(at: labelAt[uid] ?? view.now + Self.interval)
      guard labelAt[uid] == nil else { continue }
      labelAt[uid] = view.now + Self.interval
      // A sidecar could take the other hook's supervisor for an application that runs.
      decision.actions.append(
        pod.lacksApplication
          ? .direct(pod.reference, .delete(.adoption))
          : .direct(pod.reference, uids.contains(uid) ? .yield(.revisionFailed) : .run))
    }
  }

  /// The Pods that deserve what room there is come first.
  private static func rank(_ pod: ManagedPod) -> (Int, Int, Int) {
    (pod.isReady ? 0 : 1, pod.condition == .withdrawn ? 1 : 0, pod.hasCrashed ? 1 : 0)
  }

  // MARK: Replacements

  /// Keeps one Pod of an older revision gated for each new Pod that is starting in its place.
  private mutating func holdReplacements(
    of rollout: Rollout, wasFreeSince: Duration?, _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) {
    guard let newest = rollout.revisions.last else { return }
    let old = rollout.revisions.dropLast().flatMap { rollout.pods(of: $0.workload) }
      .filter { !holds.pods.contains($0.reference.uid) }
    let gated = old.filter(\.isGated)
    guard let capacity = gated.first?.capacity else { return }
    let record = try view.record(allowsCached: true)
    var successors = rollout.pods(of: newest.workload).filter {
      let hasCrashed =
        $0.isFailing || attempts[newest.revisionID]?.crashedAt[$0.reference.uid] != nil
      let isSound = $0.isReady || !hasCrashed
      return isSound && $0.isLetThrough && $0.condition != .withdrawn && !view.isStranded($0)
    }
    var freeCount = 0
    if let record {
      if record.usedCount < capacity {
        let since = wasFreeSince ?? view.now
        freeSince = since
        let isOverdue = decision.hasReached(since + Self.handoverTime, now: view.now)
        if isOverdue { freeCount = capacity - record.usedCount }
      }
      for pod in successors where record.role(of: pod) != .holder {
        let isSilent = freeCount > 0 || record.role(of: pod) == .absent
        if isSilent, let node = pod.node { holds.silentNodes.insert(node) }
      }
      successors.removeAll { record.role(of: $0) == .absent }
    }
    let replicas = min(rollout.deployment?.replicas ?? .max, capacity)
    let lacking = replicas - successors.count - (old.count - gated.count)
    let starting = old.count { !$0.isGated && record?.role(of: $0) != .holder }
    let held = gated.dropFirst(max(lacking, freeCount - starting, 0))
    holds.add(held)
    // No watch reports that a grant has expired.
    if !held.isEmpty { decision.decideAgain(at: view.now + Self.interval) }
  }
}
