import Core
import HookStatus
import Kubernetes

/// Repeats on a Job what Kubernetes has against starting its Pods, and says when it will give way.
struct CannotStartRule: KeyRule {
  private struct Progress {
    var dueAt: Duration
    var reported: (note: String, at: Duration)?
    var isOverdue = false
  }

  /// The time until the first look at an entry's Events, between two looks, and after a warning.
  private static let delay = Duration.seconds(5)
  private static let interval = Duration.seconds(10)
  private static let reportedInterval = Duration.seconds(30)
  /// Each is a request to the API server, for which the key's other rules wait.
  private static let lookupsPerDecision = 16

  /// The entries that lack a running Pod, by UID.
  private var stalled: [String: Progress] = [:]

  /// The UIDs of the Jobs whose Pods a ResourceQuota has refused. Only an Event's text says so.
  var jobsOverQuota: Set<String> {
    Set(stalled.filter { $1.reported?.note.contains("exceeded quota") == true }.keys)
  }

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let known = exchange(&stalled, with: [:])
    var lookups = 0
    for turn in view.turns where turn.entry.obstacle == nil {
      guard turn.runningCount < turn.demand || turn.holders.contains(where: \.runs.lacksContainer)
      else { continue }
      var progress = known[turn.uid] ?? Progress(dueAt: view.now + Self.delay)
      // Its Pods may be deleted next, and the cause would be hard to find.
      let isOverdue = turn.givesWayAt ?? .max <= view.unixMilliseconds
      if isOverdue, !progress.isOverdue, progress.reported == nil { progress.dueAt = view.now }
      progress.isOverdue = isOverdue
      if view.now >= progress.dueAt, lookups < Self.lookupsPerDecision {
        lookups += 1
        let note = try Self.cause(of: turn, view).map { "\($0) \(Self.outlook(of: turn, view))" }
        let isRecent = progress.reported.map { view.now - $0.at < PodEventReporter.repeatInterval }
        if let note, note != progress.reported?.note || isRecent != true {
          progress.reported = (note, view.now)
          let event = PodEvent(
            turn.entry.reference, kind: turn.entry.kind, reason: "CannotStart", action: "Start",
            severity: .warning, note: note)
          decision.actions.append(.publish(event))
        }
        if note == nil { progress.reported = nil }
        progress.dueAt = view.now + (note == nil ? Self.interval : Self.reportedInterval)
      }
      stalled[turn.uid] = progress
      decision.decideAgain(at: max(progress.dueAt, view.now + .milliseconds(100)))
    }
    return decision
  }

  /// Returns nil if Kubernetes has reported nothing.
  private static func cause(of turn: AdmittedEntry, _ view: KeyView) throws(KeyView.Query)
    -> String?
  {
    let pods = turn.holders + turn.waitingPods.filter { !$0.entry.isWaiting }.map(\.state)
    if let pod = pods.first(where: { !$0.mayRunApplication || $0.runs.lacksContainer }) {
      let name = "Pod \(pod.reference.name)"
      if view.isStranded(pod) { return "The node of \(name) is not ready." }
      let warning = try view.warning(about: pod) ?? (pod.isFailing ? "a container has failed" : nil)
      return warning.map { "\(name) does not run: \(sentence($0))" }
    }
    guard turn.pods.count < turn.demand else { return nil }
    let warning = try view.warning(
      about: turn.entry.reference, filter: "reason=FailedCreate", since: turn.ranUntil ?? 0)
    let failure =
      turn.entry.job?.hasFailedPods == true ? "A Pod has failed, and has no successor yet." : nil
    let sentences = [failure, warning.map(sentence)].compactMap(\.self)
    return sentences.isEmpty ? nil : sentences.joined(separator: " ")
  }

  private static func sentence(_ text: String) -> String { text.hasSuffix(".") ? text : text + "." }

  private static func outlook(of turn: AdmittedEntry, _ view: KeyView) -> String {
    if turn.entry.startTimeout == nil {
      return "It never gives way, because its start-timeout is 0."
    }
    guard let time = turn.givesWayAt else { return "It keeps its turn for now." }
    if time <= view.unixMilliseconds { return "It gives way as soon as another waits." }
    let second = RFC3339Timestamp.text(unixMilliseconds: time).dropLast(".000Z".count)
    return "It gives way at \(second)Z if others wait."
  }
}
