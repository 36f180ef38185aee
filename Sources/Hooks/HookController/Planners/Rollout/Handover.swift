import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Ends an old Pod of a Deployment when a new one lacks nothing but its lock or permit.
///
/// The Deployment controller waits for the new Pod to be Ready, and that waits for the old Pod's key. So this
/// deletes the old Pod, and leaves its ReplicaSet alone: see ``HeldReplacements``. It always chooses the same Pod, and
/// the next only once the last successor is available, so neither a repeat nor a new leader ends a second one.
struct Handover: Sendable {
  private enum Step {
    case delete(ManagedPod)
    case blocked(RolloutProblem)
    /// A successor has the key, and is not Ready.
    case unready(ManagedPod)
    /// A Pod is not prepared, and Kubernetes may know why.
    case explain(Lookup, RolloutProblem.Starter)
    /// A successor is prepared, and has not asked for the key.
    case silent(ManagedPod)
    case wait
  }

  private struct Progress {
    var deployment: GuardedWorkload
    /// When the Deployment last changed.
    var changedAt: Duration
    var checkedAt: Duration?
    /// The problems that were reported since the Deployment last changed, and when.
    var reports: [RolloutProblem: Duration] = [:]
    /// What the last check has asked for.
    var question: (lookup: Lookup, starter: RolloutProblem.Starter)?
    /// Since when each check has found a successor silent.
    var silentSince: Duration?
  }

  /// A rollout that makes no progress is checked less and less often.
  private static let intervals = Duration.milliseconds(500)...Duration.seconds(15)
  /// How long a new Pod must stay Ready before the next old one ends. Without a readiness probe, an
  /// application that crashes is Ready for a moment at each start.
  private static let settlingTime = Duration.seconds(5)
  /// How long a rollout may stand still without an Event.
  private static let reportDelay = Duration.seconds(15)

  private var progress: Progress?
  /// By UID.
  private var readySince: [String: Duration] = [:]

  /// - Parameter isAllowed: False once the newest revision has failed. Only a wait is then reported.
  mutating func advance(
    _ rollout: Rollout, isAllowed: Bool, _ view: KeyView, _ result: inout RolloutStep
  ) throws(KeyView.Query) {
    guard let deployment = rollout.deployment, deployment.isRolling, !view.isGuardOff,
      deployment.hasOldPods || result.holds.adoptions.contains(rollout.workload)
    else {
      self = Handover()
      return
    }
    var next = progress ?? Progress(deployment: deployment, changedAt: view.now)
    if exchange(&next.deployment, with: deployment) != deployment { next.changedAt = view.now }
    if let question = next.question, let warning = view.answers[question.lookup]?.message {
      let problem = RolloutProblem.cannotStart(question.starter, warning: warning)
      result.decision.actions += Self.report(problem, &next, view)
    }
    let ready = rollout.pods.filter(\.isReady).map(\.reference.uid)
    readySince = Dictionary(ready.map { ($0, readySince[$0] ?? view.now) }) { $1 }
    if Self.dueAt(next, view) <= view.now {
      let step: Step =
        if let reason = result.holds.reasons[rollout.workload] {
          .blocked(reason)
        } else if isAllowed {
          try self.step(of: rollout, holding: result.holds.pods, view)
        } else {
          .wait
        }
      result.decision.actions += Self.take(step, &next, view)
    }
    progress = next
    result.decision.decideAgain(at: Self.dueAt(next, view))
  }

  private static func take(_ step: Step, _ progress: inout Progress, _ view: KeyView) -> [KeyAction]
  {
    progress.checkedAt = view.now
    progress.question = nil
    let silentSince = exchange(&progress.silentSince, with: nil) ?? view.now
    let isOverdue = view.now - progress.changedAt >= reportDelay
    switch step {
    case .delete(let pod):
      // The Deployment's status shows this only later.
      progress.changedAt = view.now
      return [.direct(pod.reference, .delete(.handover))]
    case .blocked(let problem) where isOverdue: return report(problem, &progress, view)
    case .unready(let pod) where progress.deployment.isPastDeadline || isOverdue && pod.hasCrashed:
      let problem = RolloutProblem.successorNotReady(
        pod: pod.reference.name, crashedContainer: pod.crashedContainer)
      return pod.isDown ? [] : report(problem, &progress, view)
    case .explain(let lookup, let starter) where isOverdue:
      progress.question = (lookup, starter)
      return [.lookUp(lookup)]
    case .silent(let pod):
      progress.silentSince = silentSince
      guard view.now - silentSince >= reportDelay else { return [] }
      return report(.successorCutOff(pod: pod.reference.name), &progress, view)
    case .blocked, .unready, .explain, .wait: return []
    }
  }

  private static func dueAt(_ progress: Progress, _ view: KeyView) -> Duration {
    guard let checkedAt = progress.checkedAt else { return .zero }
    let quietTime = checkedAt - max(progress.changedAt, view.podsChangedAt ?? .zero)
    return checkedAt + min(max(quietTime / 10, intervals.lowerBound), intervals.upperBound)
  }

  private static func report(_ problem: RolloutProblem, _ progress: inout Progress, _ view: KeyView)
    -> [KeyAction]
  {
    progress.reports = progress.reports.filter { [changedAt = progress.changedAt] in
      $1 >= changedAt && view.now - $1 < PodReport.repeatInterval
    }
    // Some causes have another text each time.
    let pause = reportDelay * (1 << min(progress.reports.count, 8) / 2)
    guard progress.reports[problem] == nil,
      progress.reports.values.allSatisfy({ view.now >= $0 + pause })
    else { return [] }
    progress.reports[problem] = view.now
    return [.reportRollout(progress.deployment, problem)]
  }

  /// - Parameter held: The UIDs of the Pods that must not get the key.
  private func step(of rollout: Rollout, holding held: Set<String>, _ view: KeyView)
    throws(KeyView.Query) -> Step
  {
    guard let current = rollout.current else { return .wait }
    let new = rollout.pods(of: current.workload)
    let unready = new.filter { !$0.isReady }
    if unready.isEmpty { return Self.explain(nil, of: current) }
    guard let first = unready.first(where: { !$0.isGated }) else { return .wait }
    let prepared = unready.filter { ($0.isPrepared || $0.hasCrashed) && !view.isStranded($0) }
    if prepared.isEmpty { return Self.explain(first, of: current) }
    // Once one of a revision's hot standbys has passed its trial, Kubernetes replaces the others.
    if current.hasStandbys, current.wasAvailable || !prepared.contains(where: \.isOnTrial) {
      guard let pod = prepared.first(where: { $0.condition == .deferred }) else { return .wait }
      return .blocked(.standbyNotReady(pod: pod.reference.name))
    }
    guard let record = try view.record(allowsCached: false) else { return .wait }
    let holders = new.filter { [.holder, .claimant].contains(record.role(of: $0)) }
    if let pod = holders.first(where: { !$0.isReady }) { return .unready(pod) }
    let waiting = prepared.filter {
      let isHeld = held.contains($0.reference.uid) && !$0.isPlaceholder
      return $0.isPrepared && !isHeld && record.hasWaiter($0.reference.uid)
    }
    guard let successor = waiting.first else {
      let silent = prepared.first { !$0.hasCrashed && record.lacksRequest(of: $0) }
      return silent.map(Step.silent) ?? Self.explain(prepared[0], of: current)
    }
    if successor.isPlaceholder { return .blocked(.successorWaits(behind: record.holders)) }
    let isSettled = holders.allSatisfy {
      readySince[$0.reference.uid].map { view.now - $0 >= Self.settlingTime } ?? false
    }
    let isHandingOver = rollout.pods.contains {
      $0.isBeingDeleted && record.role(of: $0) == .holder
    }
    let isFallbackKnown = rollout.revisions.dropLast().allSatisfy {
      $0.wasAvailable || !rollout.isAvailable($0)
    }
    guard isSettled, isFallbackKnown, current.availableCount >= holders.count, !isHandingOver,
      record.usedCount == record.length
    else { return .wait }
    return handOver(to: waiting, from: rollout, record, view)
  }

  /// Asks why a new Pod cannot start or, without one, cannot be created.
  private static func explain(_ pod: ManagedPod?, of revision: GuardedWorkload) -> Step {
    if let pod, pod.isUnschedulable, let node = pod.volumeNode {
      return .explain(.warning(about: pod), .successorOnNode(node))
    }
    return .explain(
      pod.map(Lookup.warning) ?? .warning(revision.reference, .creation),
      .successor)
  }

  /// Chooses the old Pod whose end brings the key to one of `successors`.
  private func handOver(
    to successors: [ManagedPod], from rollout: Rollout, _ record: KeyRecord, _ view: KeyView
  ) -> Step {
    let uids = Set(successors.map(\.reference.uid))
    let ahead = record.waiters.prefix { !uids.contains($0.podUID ?? "") }
    let pods = Dictionary(view.pods.map { ($0.reference.uid, $0) }) { $1 }
    // A sidecar that has ended during an outage is still in the wait queue, until a liveness check finds that out.
    let hasRival = ahead.contains { waiter in
      // The queue lets a successor go first.
      if view.queue?.entries[waiter.podUID ?? ""] != nil { return false }
      guard let pod = pods[waiter.podUID ?? ""] else {
        return view.issuer != nil && waiter.issuer != view.issuer
      }
      return pod.deployment != rollout.workload && pod.isStaying
    }
    // Hot standbys that share their key with another workload lose it in any release.
    if hasRival, !successors.contains(where: \.isOnTrial) { return .blocked(.rivalWaits) }
    let old = rollout.revisions.dropLast().flatMap { rollout.pods(of: $0.workload) }
    // An old Pod that waits ahead would get the key. Its replacement comes last.
    let waiter = old.first { pod in ahead.contains { $0.podUID == pod.reference.uid } }
    let holders = old.filter { record.role(of: $0) == .holder }
    // As the Deployment controller does, this begins with Pods that are not Ready.
    guard let pod = waiter ?? holders.first(where: { !$0.isReady }) ?? holders.first else {
      return .blocked(.successorWaits(behind: record.holders))
    }
    return .delete(pod)
  }
}
