import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Publishes Kubernetes Events when a Pod gets or loses its lock or permit, and says why it waits.
struct EventRule: KeyRule {
  private struct History {
    var stage: ManagedPod.Stage
    var isSidecarRunning: Bool
    /// When this replica first saw the Pod in its current stage, or last looked for it in the store.
    var since: Duration
    /// The reason why it waits, as last reported.
    var reported: (reason: Reason, at: Duration)?
    /// How often in a row the store did not know the Pod.
    var absences = 0
    /// Why it is cut off, once that has been looked up.
    var hasObsoleteCA: Bool?
    /// Whether the application has failed by itself since the Pod last got its lock or permit.
    var hasCrashed = false
    /// When the containers exited after the most recent loss, as the kubelet reported it.
    var fencedAt = ""
    var loss = Loss.none

    /// When to look for a waiting Pod in the store.
    var dueAt: Duration {
      since + (reported != nil && absences == 0 ? recheckInterval : waitingThreshold)
    }
  }

  /// A container that must restart after a wait shows a loss only when the Pod has its key again.
  private enum Loss {
    case none
    /// The Pod has held its key, and no container has shown a loss since.
    case possible
    case reportedEarly
  }

  private enum Reason { case waiting, cutOff, gaveWay }

  /// A Pod that takes longer than this to start is assumed to be waiting for another Pod.
  private static let waitingThreshold = Duration.seconds(5)
  /// How often a Pod whose wait has been explained is looked for in the store.
  private static let recheckInterval = Duration.seconds(60)

  /// By UID.
  private var histories: [String: History] = [:]
  /// When each Pod that is hidden from its sidecar last had its Event.
  private var hiddenReports: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    reportHiddenPods(view, &decision)
    let known = exchange(&histories, with: [:])
    for pod in view.deletedPods {
      guard var history = known[pod.reference.uid] else { continue }
      decision.actions += Self.update(&history, to: pod, now: view.now).map {
        .report(pod.reference, $0)
      }
    }
    for pod in view.pods {
      let last = known[pod.reference.uid]
      var history =
        last
        ?? History(
          stage: pod.stage, isSidecarRunning: pod.isSidecarRunning, since: view.now,
          loss: pod.stage == .started ? .possible : .none)
      var events = Self.update(&history, to: pod, now: view.now)
      // A previous leader has reported anything that happened before the Pod was first seen.
      if last == nil { events = [] }
      if pod.shouldRequestKey {
        let lookup = Lookup.hasObsoleteCA(pod.reference)
        if let answer = view.answers[lookup], answer != .unknown {
          history.hasObsoleteCA = answer == .yes
        }
        if view.now >= history.dueAt {
          events += try Self.explainWait(of: pod, &history, view)
          if history.absences > 0, history.hasObsoleteCA == nil {
            decision.actions.append(.lookUp(lookup))
          }
        }
        decision.decideAgain(at: history.dueAt)
      }
      decision.actions += events.map { .report(pod.reference, $0) }
      histories[pod.reference.uid] = history
    }
    return decision
  }

  private mutating func reportHiddenPods(_ view: KeyView, _ decision: inout Decision) {
    let known = exchange(&hiddenReports, with: [:])
    for pod in view.pods + view.deletedPods where pod.isHiddenFromSidecar {
      let last = known[pod.reference.uid]
      let isDue = last.map { !pod.hasEnded && view.now >= $0 + PodReport.repeatInterval }
      if isDue ?? true { decision.actions.append(.report(pod.reference, .hiddenFromSidecar)) }
      hiddenReports[pod.reference.uid] = isDue ?? true ? view.now : last
    }
  }

  private static func update(
    _ history: inout History, to pod: ManagedPod, now: Duration
  ) -> [PodReport] {
    let oldStage = history.stage
    if pod.stage != oldStage || pod.isSidecarRunning != history.isSidecarRunning
      || pod.condition == .deferred || pod.condition == .withdrawn
    {
      history = History(
        stage: pod.stage, isSidecarRunning: pod.isSidecarRunning, since: now,
        hasCrashed: history.hasCrashed, fencedAt: history.fencedAt, loss: history.loss)
    }
    // The sidecar stops the helpers of a main container that has crashed as if it had lost the key.
    let stopsHelpers = pod.runs.crash != nil && (pod.isDown || pod.condition != nil)
    let wasFenced = !pod.fencedRuns.isEmpty && !stopsHelpers
    if pod.stage == .started {
      history.hasCrashed = !wasFenced && (pod.isDown || history.hasCrashed && oldStage == .started)
    } else if pod.isDown, pod.application == .hasRun, !wasFenced {
      // The sidecar of a successor is not ready while the application crashes.
      history.hasCrashed = true
    }
    // One loss stops several containers, which the kubelet may report one by one. Only a run that
    // started after the previous loss shows a new one.
    let runs = pod.fencedRuns.filter {
      $0.startedAt >= history.fencedAt && $0.finishedAt > history.fencedAt
    }
    history.fencedAt = runs.map(\.finishedAt).max() ?? history.fencedAt
    let hasAcquired = pod.stage == .started && oldStage != .started
    let isNewLoss = !runs.isEmpty && history.loss != .reportedEarly
    if !runs.isEmpty {
      let holdsAgain = !isNewLoss && pod.stage == .started
      history.loss = holdsAgain ? .possible : .none
    }
    let mayGiveWay = pod.isDown || pod.condition?.forbidsStart == true
    if mayGiveWay, history.loss == .possible { history.loss = .none }
    if hasAcquired, history.loss == .none { history.loss = .possible }
    // A Pod that has finished stops its guarded native sidecars in the same way.
    return (isNewLoss && !pod.hasFinished && !stopsHelpers ? [.lost] : [])
      + (hasAcquired && !pod.isPlaceholder ? [.acquired] : [])
  }

  private static func explainWait(
    of pod: ManagedPod, _ history: inout History, _ view: KeyView
  ) throws(KeyView.Query) -> [PodReport] {
    history.since = view.now
    guard let record = try view.record(allowsCached: true) else { return [] }
    let role = record.role(of: pod)
    let hasLost = history.loss == .possible && role != .holder && pod.hasRunningContainer
    if hasLost { history.loss = .reportedEarly }
    return (hasLost ? [.lost] : [])
      + waitEvents(of: pod, as: role, &history, record, now: view.now)
  }

  private static func waitEvents(
    of pod: ManagedPod, as role: KeyRecord.Role, _ history: inout History, _ record: KeyRecord,
    now: Duration
  ) -> [PodReport] {
    let reason: Reason
    switch role {
    case .holder: return []
    case .absent where history.hasCrashed: reason = .gaveWay
    case _ where record.lacksRequest(of: pod):
      // A sidecar on a busy node can be slow to start.
      history.absences += 1
      guard history.absences > 1 else { return [] }
      history.reported = (.cutOff, now)
      return [history.hasObsoleteCA == true ? .obsoleteCA : .cutOff]
    case .waiter, .absent, .claimant: reason = .waiting
    }
    history.absences = 0
    history.hasObsoleteCA = nil
    if let last = history.reported, last.reason == reason,
      now - last.at < PodReport.repeatInterval
    {
      return []
    }
    history.reported = (reason, now)
    return [reason == .gaveWay ? .gaveWay : .waiting(behind: record.holders)]
  }
}
