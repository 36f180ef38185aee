import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Tells each entry of the queue why it waits, and exports the queue's length and age.
struct QueueReportRule: KeyRule {
  private static let interval = Duration.seconds(1)
  /// About what the recorder can send in that time.
  private static let eventsPerDecision = 50
  /// An earlier leader has reported the ordinary waits that are this much older than the present one.
  private static let reportedAge = Duration.seconds(60)

  /// The last Event of each entry, by UID.
  private var reported: [String: (reason: String, at: Duration)] = [:]
  private var dueAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let entries = view.queue?.entries ?? [:]
    let told = entries.values.filter { $0.isWaiting || view.queueDelays[$0.reference.uid] != nil }
    guard told.isEmpty || decision.hasReached(dueAt, now: view.now) else { return decision }
    let waiting = told.filter { $0.size > 0 && $0.job?.isStarted != true }
    let oldest = waiting.map { Int(age(of: $0, view).components.seconds) }.max()
    decision.actions = [
      .export(.waitingEntries, waiting.isEmpty ? [:] : [.init(view.key): waiting.count]),
      .export(.oldestWait, oldest.map { [.init(view.key): $0] } ?? [:]),
    ]
    reported = reported.filter { entries[$0.key] != nil }
    // An Indexed Job that is too large is admitted at once if its key is free.
    let oversized = entries.values.filter { $0.requestedSize > $0.length && !$0.isWaiting }
    let due = told.filter { age(of: $0, view) >= Self.interval } + oversized
    if !told.isEmpty {
      dueAt = view.now + Self.interval
      decision.decideAgain(at: dueAt)
    }
    guard !due.isEmpty, let record = try view.record(allowsCached: true) else { return decision }
    let permanentCount = view.permanentCount(in: record)
    let leaderSince = view.leaderSince ?? view.now
    var events: [PodEvent] = []
    for entry in due where events.count < Self.eventsPerDecision {
      let uid = entry.reference.uid
      let (reason, note) = Self.reason(for: entry, permanentCount: permanentCount, view)
      let isInherited = age(of: entry, view) > view.now - leaderSince + Self.reportedAge
      if reported[uid] == nil, isInherited, note == nil {
        reported[uid] = (reason, leaderSince)
      }
      if let last = reported[uid], view.now - last.at < PodEventReporter.repeatInterval,
        last.reason == reason
      {
        continue
      }
      // A Pod whose application cannot run still holds the key for a while.
      let others = record.holders.filter {
        $0.podUID != uid && entries[$0.podUID ?? ""]?.ownerUID != uid
      }
      let holders = PodEventReporter.describe(others, of: view.key, to: entry.reference)
      events.append(
        PodEvent(
          entry.reference, kind: entry.kind, reason: reason, action: "Wait",
          severity: note == nil ? .normal : .warning,
          note: "Queued for a \(view.resource.rawValue) for \(view.key).\(holders)"
            + (note.map { " \($0)" } ?? "")))
    }
    decision.actions += events.map { .publish($0) }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .publish(let event) = action { reported[event.pod.uid] = (event.reason, now) }
  }

  private func age(of entry: QueueEntry, _ view: KeyView) -> Duration {
    .milliseconds(max(view.unixMilliseconds - entry.queuedAt, 0))
  }

  /// The note is nil for an ordinary wait.
  private static func reason(
    for entry: QueueEntry, permanentCount: Int, _ view: KeyView
  ) -> (reason: String, note: String?) {
    if let delay = view.queueDelays[entry.reference.uid] {
      return (delay.stage == nil ? "CannotUpdate" : "CannotStart", delay.note)
    }
    if entry.size == 0 { return ("Paused", "Others go first while its parallelism is 0.") }
    if view.isWebhookUnreachable, entry.kind == .job {
      return ("CannotStart", "It keeps its place until the API server can call the hook's webhook.")
    }
    if entry.requestedSize > entry.length {
      let note =
        "Its \(entry.requestedSize) Pods can never run together: the limit is \(entry.length)."
      return ("ExceedsLimit", note)
    }
    if entry.size + permanentCount > entry.length {
      return (
        "HolderNeverEnds", "It cannot start until a Pod that never ends by itself is deleted."
      )
    }
    return ("WaitingFor\(PodEventReporter.name(of: view.resource))", nil)
  }
}
