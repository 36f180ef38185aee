import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Tells each entry that waits why it does, and exports the queue's length and age.
struct QueueReportRule: KeyRule {
  /// How soon a change is reported, and how often the queue is read without one.
  private static let interval = Duration.seconds(1)
  private static let quietInterval = Duration.seconds(15)
  /// About what the recorder can send in a second.
  private static let eventsPerDecision = 50
  /// An earlier leader has reported the ordinary waits that are this much older than the present one.
  private static let reportedAge = Duration.seconds(60)

  /// The caller sets this before each decision.
  var findings = KeyFindings()
  /// The last Event of each entry, by UID.
  private var reported: [String: (reason: String, at: Duration)] = [:]
  private var readAt: Duration?
  /// What had last changed at that time. Nil if something was left to report.
  private var seen: (revision: Int, podsChangedAt: Duration?)?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let entries = view.queue?.entries ?? [:]
    let changes = (view.queue?.revision ?? 0, view.podsChangedAt)
    let isQuiet = seen.map { $0 == changes } == true && findings.refusedEntries.isEmpty
    let dueAt = readAt.map { $0 + (isQuiet ? Self.quietInterval : Self.interval) } ?? view.now
    guard entries.isEmpty || decision.hasReached(dueAt, now: view.now) else { return decision }
    let record = entries.isEmpty ? nil : try view.record(allowsCached: true)
    let permanentCount = record.map(view.permanentCount) ?? 0
    let leaderSince = view.leaderSince ?? view.now
    var ages: [Duration] = []
    var events: [PodEvent] = []
    (readAt, seen) = (view.now, changes)
    let known = exchange(&reported, with: Dictionary(minimumCapacity: entries.count))
    for (uid, entry) in entries {
      guard
        let wait = WaitReason(
          of: entry, refusal: findings.refusedEntries[uid], permanentCount: permanentCount, view)
      else { continue }
      let reason = Wording.eventReason(for: wait, of: view.resource)
      let age = Duration.milliseconds(max(view.unixMilliseconds - entry.queuedAt, 0))
      if entry.needsTurn, entry.size > 0 { ages.append(age) }
      let isInherited = wait == .behindOthers && age > view.now - leaderSince + Self.reportedAge
      let last = known[uid] ?? (isInherited ? (reason, leaderSince) : nil)
      reported[uid] = last
      if let last, last.reason == reason, view.now - last.at < PodReport.repeatInterval {
        continue
      }
      seen = nil
      guard let record, age >= Self.interval, events.count < Self.eventsPerDecision else {
        continue
      }
      let wording = Wording(key: view.key, namespace: entry.reference.namespace)
      let others = wording.describe(holders: holders(aheadOf: entry, record, view))
      let note = wording.describe(wait: wait)
      events.append(
        PodEvent(
          entry.reference, kind: entry.kind, reason: reason, action: "Wait",
          severity: note == nil ? .normal : .warning,
          note: "Queued for a \(view.resource.rawValue) for \(view.key).\(others)"
            + (note.map { " \($0)" } ?? "")))
    }
    let oldest = ages.max().map { Int($0.components.seconds) }
    decision.actions =
      [
        .export(.waitingEntries, ages.isEmpty ? [:] : [.init(view.key): ages.count]),
        .export(.oldestWait, oldest.map { [.init(view.key): $0] } ?? [:]),
      ] + events.map { .publish($0) }
    if seen == nil || !ages.isEmpty {
      decision.decideAgain(at: view.now + (seen == nil ? Self.interval : Self.quietInterval))
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .publish(let event) = action { reported[event.pod.uid] = (event.reason, now) }
  }

  /// Returns the Pods that hold the key, and the entries whose turn it is while none of their Pods does.
  private func holders(aheadOf entry: QueueEntry, _ record: KeyRecord, _ view: KeyView) -> [Holder]
  {
    let own = [entry.reference.uid, entry.ownerUID]
    let pods = record.holders.filter {
      $0.podUID != own[0] && view.queue?.entries[$0.podUID ?? ""]?.ownerUID != own[0]
    }
    // The store also has the Pods that are ending.
    let named = own + view.pods.filter { record.role(of: $0) == .holder }.map(\.jobUID)
    let turns = findings.turns.filter {
      $0.holders.isEmpty && $0.demand > 0 && !named.contains($0.uid)
    }
    return pods + turns.map(\.entry.holder)
  }
}
