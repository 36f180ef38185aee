import Core
import HookStatus
import Kubernetes

/// Repeats on a Job what Kubernetes has against starting its Pods, and says when it will give way.
struct CannotStartRule: KeyRule {
  private struct Progress {
    var turn: AdmittedEntry
    var dueAt: Duration
    var reported: (note: String, at: Duration)?
    /// When the entry gave way without a warning.
    var gaveWayAt: Duration?
  }

  /// Why an entry may not run.
  private struct Cause {
    var lookup: Lookup?
    /// Makes sentences of the lookup's message, or returns nil if nothing is known.
    var describe: (String?) -> String? = { _ in nil }
  }

  /// The time until the first look at an entry's Events, between two looks, and after a warning.
  private static let delay = Duration.seconds(5)
  private static let interval = Duration.seconds(10)
  private static let reportedInterval = Duration.seconds(30)
  /// For how long Kubernetes may still report the cause after an entry has given way, as when a pull fails.
  private static let lateWarningTime = Duration.seconds(60)

  /// The entries that lack a running Pod, by UID.
  private var stalled: [String: Progress] = [:]

  /// The UIDs of the Jobs whose Pods a ResourceQuota has refused. Only an Event's text says so.
  var jobsOverQuota: Set<String> {
    Set(stalled.filter { $1.reported?.note.contains("exceeded quota") == true }.keys)
  }

  /// Why each of those entries does not run, if that is known.
  var notes: [WorkloadReference: String] {
    stalled.values.reduce(into: [:]) {
      $0[WorkloadReference($1.turn.entry.kind, $1.turn.entry.reference)] = $1.reported?.note
    }
  }

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    var next: [String: Progress] = [:]
    for (uid, var progress) in stalled
    where progress.reported == nil && view.queue?.entries[uid]?.times.isRequeued == true {
      let gaveWayAt = progress.gaveWayAt ?? view.now
      progress.gaveWayAt = gaveWayAt
      if view.now < gaveWayAt + Self.lateWarningTime { next[uid] = progress }
    }
    for turn in view.turns where turn.entry.obstacle == nil {
      guard turn.runningCount < turn.demand || turn.holders.contains(where: \.runs.lacksContainer)
      else { continue }
      let known = stalled[turn.uid]
      next[turn.uid] = Progress(
        turn: turn, dueAt: known?.dueAt ?? view.now + Self.delay, reported: known?.reported)
    }
    for (uid, var progress) in next {
      if view.now >= progress.dueAt { decision.actions += Self.check(&progress, view) }
      if view.now < progress.dueAt { decision.decideAgain(at: progress.dueAt) }
      next[uid] = progress
    }
    stalled = next
    return decision
  }

  /// The entry stays due until its lookup has been answered.
  private static func check(_ progress: inout Progress, _ view: KeyView) -> [KeyAction] {
    let turn = progress.turn
    let cause = cause(of: turn, view)
    if let lookup = cause.lookup, view.answers[lookup] == nil { return [.lookUp(lookup)] }
    guard let text = cause.describe(cause.lookup.flatMap { view.answers[$0]?.message }) else {
      progress.reported = nil
      progress.dueAt = view.now + interval
      return []
    }
    progress.dueAt = view.now + reportedInterval
    let outlook =
      progress.gaveWayAt != nil ? "So it gives way to the others." : outlook(of: turn, view)
    let note = "\(text) \(outlook)"
    if let last = progress.reported, last.note == note,
      view.now - last.at < PodEventReporter.repeatInterval
    {
      return []
    }
    progress.reported = (note, view.now)
    let event = PodEvent(
      turn.entry.reference, kind: turn.entry.kind, reason: "CannotStart", action: "Start",
      severity: .warning, note: note)
    return [.publish(event)]
  }

  private static func cause(of turn: AdmittedEntry, _ view: KeyView) -> Cause {
    let pods = turn.holders + turn.waitingPods.filter { !$0.entry.isWaiting }.map(\.state)
    if let pod = pods.first(where: { !$0.mayRunApplication || $0.runs.lacksContainer }) {
      let name = "Pod \(pod.reference.name)"
      if view.isStranded(pod) { return Cause { _ in "The node of \(name) is not ready." } }
      return Cause(lookup: .warning(about: pod)) { warning in
        (warning ?? (pod.isFailing ? "a container has failed" : nil))
          .map { "\(name) does not run: \(sentence($0))" }
      }
    }
    guard turn.pods.count < turn.demand else { return Cause() }
    if let name = turn.lingeringPod?.reference.name {
      return Cause { _ in
        "The application of Pod \(name) has ended, but the Job creates no other Pod until the "
          + "unguarded containers end too."
      }
    }
    let failure =
      turn.entry.job?.hasFailedPods == true ? "A Pod has failed, and has no successor yet." : nil
    let lookup = Lookup.warning(
      turn.entry.reference, filter: "reason=FailedCreate", since: turn.ranUntil ?? 0)
    return Cause(lookup: lookup) { warning in
      let sentences = [failure, warning.map(sentence)].compactMap(\.self)
      return sentences.isEmpty ? nil : sentences.joined(separator: " ")
    }
  }

  private static func sentence(_ text: String) -> String { text.hasSuffix(".") ? text : text + "." }

  private static func outlook(of turn: AdmittedEntry, _ view: KeyView) -> String {
    if turn.entry.startTimeout == nil {
      return "It never gives way, because its start-timeout is 0."
    }
    guard let time = turn.givesWayAt else { return "It keeps its turn for now." }
    if time <= view.unixMilliseconds { return "It gives way as soon as another waits." }
    return "It gives way at \(RFC3339Timestamp.text(seconds: time / 1000)) if others wait."
  }
}
