import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes

/// Finds out what keeps a Job or a Pod from using its turn, and when it will give way.
struct CannotStartRule: KeyRule {
  private struct Progress {
    var turn: AdmittedEntry
    var dueAt: Duration
    var reported: (failure: StartFailure, at: Duration)?
    /// When the entry gave way without a warning.
    var gaveWayAt: Duration?
    /// The Pod whose sidecar had not asked for the key at the last check.
    var silentPod: ObjectReference?
  }

  /// What may keep an entry from running.
  private struct Suspicion {
    var lookup: Lookup?
    /// Returns the cause for the lookup's message, or nil if nothing is known.
    var cause: (String?) -> StartFailure.Cause? = { _ in nil }
  }

  /// The time until the first look at an entry's Events, between two looks, and after a warning.
  private static let delay = Duration.seconds(5)
  private static let interval = Duration.seconds(10)
  private static let reportedInterval = Duration.seconds(30)
  /// For how long Kubernetes may still report the cause after an entry has given way, as when a pull fails.
  private static let lateWarningTime = Duration.seconds(60)

  /// The entries that have their turn. The caller sets this before each decision.
  var turns: [AdmittedEntry] = []
  /// The entries that lack a running Pod, by UID.
  private var stalled: [String: Progress] = [:]

  /// The UIDs of the Jobs whose Pods a ResourceQuota has refused.
  var jobsOverQuota: Set<String> {
    Set(stalled.filter { $1.reported?.failure.isOverQuota == true }.keys)
  }

  /// Why each of those entries does not run, if that is known.
  var failures: [WorkloadReference: StartFailure] {
    stalled.values.reduce(into: [:]) {
      $0[WorkloadReference($1.turn.entry.kind, $1.turn.entry.reference)] = $1.reported?.failure
    }
  }

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    var next: [String: Progress] = [:]
    for (uid, var progress) in stalled
    where progress.reported == nil && view.queue?.entries[uid]?.times.isRequeued == true {
      let gaveWayAt = progress.gaveWayAt ?? view.now
      progress.gaveWayAt = gaveWayAt
      if view.now < gaveWayAt + Self.lateWarningTime { next[uid] = progress }
    }
    for turn in turns where turn.entry.obstacle == nil {
      guard turn.runningCount < turn.demand || turn.holders.contains(where: \.runs.lacksContainer)
      else { continue }
      let known = stalled[turn.uid]
      next[turn.uid] = Progress(
        turn: turn, dueAt: known?.dueAt ?? view.now + Self.delay, reported: known?.reported,
        silentPod: known?.silentPod)
    }
    for (uid, var progress) in next {
      if view.now >= progress.dueAt { decision.actions += try Self.check(&progress, view) }
      if view.now < progress.dueAt { decision.decideAgain(at: progress.dueAt) }
      next[uid] = progress
    }
    stalled = next
    return decision
  }

  /// The entry stays due until its lookup has been answered.
  private static func check(_ progress: inout Progress, _ view: KeyView) throws(KeyView.Query)
    -> [KeyAction]
  {
    let turn = progress.turn
    let suspicion = suspicion(about: turn, view)
    if let lookup = suspicion.lookup, view.answers[lookup] == nil { return [.lookUp(lookup)] }
    var cause = suspicion.cause(suspicion.lookup.flatMap { view.answers[$0]?.message })
    let silent = progress.gaveWayAt == nil ? try silentPod(of: turn, view) : nil
    // A sidecar on a busy node can be slow to start, so it takes two checks.
    if exchange(&progress.silentPod, with: silent) == silent, let silent {
      cause = .cutOff(pod: silent.name)
    }
    guard let cause else {
      progress.reported = nil
      progress.dueAt = view.now + interval
      return []
    }
    progress.dueAt = view.now + reportedInterval
    let failure = StartFailure(
      cause: cause, outlook: progress.gaveWayAt != nil ? .gaveWay : outlook(of: turn, view))
    if let last = progress.reported, last.failure == failure,
      view.now - last.at < PodReport.repeatInterval
    {
      return []
    }
    progress.reported = (failure, view.now)
    return [.reportStart(turn.entry, failure)]
  }

  private static func silentPod(of turn: AdmittedEntry, _ view: KeyView) throws(KeyView.Query)
    -> ObjectReference?
  {
    let pods = turn.waitingPods.map(\.state).filter {
      !view.isStranded($0) && !$0.isDown && !$0.cannotStart && !$0.hasCrashed
    }
    guard !pods.isEmpty, let record = try view.record(allowsCached: true) else { return nil }
    return pods.first(where: record.lacksRequest)?.reference
  }

  private static func suspicion(about turn: AdmittedEntry, _ view: KeyView) -> Suspicion {
    let pods = turn.holders + turn.waitingPods.filter { !$0.entry.isWaiting }.map(\.state)
    if let pod = pods.first(where: { !$0.mayRunApplication || $0.runs.lacksContainer }) {
      let name = pod.reference.name
      if view.isStranded(pod) { return Suspicion { _ in .nodeNotReady(pod: name) } }
      return Suspicion(lookup: .warning(about: pod)) { warning in
        warning != nil || pod.isFailing ? .podDoesNotRun(pod: name, warning: warning) : nil
      }
    }
    guard turn.pods.count < turn.demand else { return Suspicion() }
    if let name = turn.lingeringPod?.reference.name {
      return Suspicion { _ in .lingeringPod(name) }
    }
    let hasFailed = turn.entry.job?.hasFailedPods == true
    let lookup = Lookup.warning(
      turn.entry.reference, .creation, since: turn.ranUntil ?? 0)
    return Suspicion(lookup: lookup) { warning in
      warning != nil || hasFailed ? .podMissing(hasFailedPods: hasFailed, warning: warning) : nil
    }
  }

  private static func outlook(of turn: AdmittedEntry, _ view: KeyView) -> StartFailure.Outlook {
    if turn.entry.startTimeout == nil { return .neverGivesWay }
    guard let time = turn.givesWayAt else { return .keepsTurn }
    return time <= view.unixMilliseconds ? .givesWayIfAwaited : .givesWay(at: time / 1000)
  }
}
