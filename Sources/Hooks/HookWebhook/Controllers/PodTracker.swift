import Coordination
import HookStatus
import JSON
import Kubernetes
import PodContract

/// A state machine that tracks the Pods that use a lock or semaphore permit, and turns their watch
/// events into releases and Kubernetes Events.
struct PodTracker: Sendable {
  enum Action: Sendable, Hashable {
    /// Release the Pod's lock or permit. The Pod has stopped, was rejected by the kubelet, or seems
    /// to have been deleted before it was scheduled.
    case release(ManagedPod)
    /// Publish a Kubernetes Event.
    case report(ManagedPod, EventKind)
  }

  enum EventKind: Sendable, Hashable {
    case acquired
    case lost
    case waiting
    /// The sidecar runs, but the store does not know it.
    case cutOff
    /// It is cut off because it trusts none of the webhook's present CAs.
    case obsoleteCA
    /// The Pod has passed its lock or permit on, because its application could not run.
    case gaveWay
    case released
    case evicted
  }

  private struct TrackedPod {
    var pod: ManagedPod
    /// When this replica first saw the Pod in its current stage, or last looked for it in the store.
    var since: Duration
    /// The reason why it waits, as last reported.
    var reported: EventKind?
    var reportedAt = Duration.zero
    /// How often in a row the store did not know the Pod.
    var absences = 0
    /// Whether the application has failed by itself since the Pod last got its lock or permit.
    var hasCrashed = false
    /// When this replica last saw the Pod change.
    var changedAt: Duration
    /// When the containers exited after the most recent loss, as the kubelet reported it.
    var fencedAt = ""

    /// Records the Pod's new state.
    ///
    /// - Returns: Whether it shows a new loss of the lock or permit.
    mutating func update(_ next: ManagedPod, now: Duration) -> Bool {
      defer { pod = next }
      if next != pod { changedAt = now }
      if next.stage != pod.stage || next.isSidecarRunning != pod.isSidecarRunning
        || pod.condition == .deferred
      {
        since = now
        reported = nil
        absences = 0
      }
      if next.stage == .started {
        hasCrashed =
          next.fencedRuns.isEmpty && (next.isFailing || hasCrashed && pod.stage == .started)
      }
      // One loss stops several containers, which the kubelet may report one by one. Only a run that
      // started after the previous loss shows a new one.
      let runs = next.fencedRuns.filter { $0.startedAt >= fencedAt && $0.finishedAt > fencedAt }
      fencedAt = runs.map(\.finishedAt).max() ?? fencedAt
      return !runs.isEmpty
    }
  }

  /// A Pod that takes longer than this to start is assumed to be waiting for another Pod.
  private static let waitingThreshold = Duration.seconds(5)
  /// How often a Pod whose wait has been explained is looked for in the store.
  private static let recheckInterval = Duration.seconds(60)
  /// How long after a Pod's last change a handover counts as likely.
  private static let settlingTime = Duration.seconds(30)

  private let identity: HookIdentity
  private var podsByUID: [String: TrackedPod] = [:]
  /// During a relist, the UIDs that have not been seen yet.
  private var missing: Set<String>?
  private var isListed = false
  private var limits = KeyLimits()

  init(_ identity: HookIdentity) { self.identity = identity }

  var count: Int { podsByUID.count }

  /// All Pods, or `nil` until a list is complete.
  var pods: [ManagedPod]? { isListed ? podsByUID.values.map(\.pod) : nil }

  subscript(uid: String) -> ManagedPod? { podsByUID[uid]?.pod }

  /// Replaces the limits, which say what a shared key stands for.
  mutating func setLimits(_ new: KeyLimits) {
    guard new != limits else { return }
    limits = new
    for uid in podsByUID.keys { podsByUID[uid]?.pod.apply(new) }
  }

  /// Applies one watch event and returns the actions to perform.
  mutating func apply(_ change: PodWatch.Change, now: Duration) throws(JSONError) -> [Action] {
    switch change {
    case .listStarted:
      missing = Set(podsByUID.keys)
      return []
    case .listFinished:
      // Their deletion was not observed, so they may have been scheduled and still be running. Let
      // their grants expire.
      for uid in missing ?? [] { podsByUID[uid] = nil }
      missing = nil
      isListed = true
      return []
    case .upserted(let pod):
      missing?.remove(pod.reference.uid)
      guard let pod = try read(pod) else { return [] }
      return update(pod, now: now)
    case .deleted(let pod):
      guard let pod = try read(pod) else { return [] }
      let last = podsByUID.removeValue(forKey: pod.reference.uid)?.pod
      switch pod.stage {
      case .stopped, .rejected: return last?.stage == pod.stage ? [] : [.release(pod)]
      case .unscheduled: return [.release(pod)]
      case .starting, .started: return []
      }
    }
  }

  private func read(_ object: KubernetesPod) throws(JSONError) -> ManagedPod? {
    var pod = try ManagedPod(object, of: identity)
    pod?.apply(limits, after: podsByUID[object.reference.uid]?.pod)
    return pod
  }

  private mutating func update(_ pod: ManagedPod, now: Duration) -> [Action] {
    let last = podsByUID[pod.reference.uid]
    var tracked = last ?? TrackedPod(pod: pod, since: now, changedAt: now)
    let hasLost = tracked.update(pod, now: now)
    podsByUID[pod.reference.uid] = tracked
    // A previous leader has reported anything that happened before the Pod was first seen.
    var actions: [Action] = hasLost && last != nil ? [.report(pod, .lost)] : []
    if pod.hasEnded {
      return last?.pod.stage == pod.stage ? actions : actions + [.release(pod)]
    }
    guard let last else { return [] }
    if pod.stage == .started, last.pod.stage != .started { actions.append(.report(pod, .acquired)) }
    return actions
  }

  /// The Pods whose sidecars have been waiting for a while since they were last checked. Pass what
  /// the store says about each to `explainWait(of:role:)`.
  mutating func waiting(now: Duration) -> [ManagedPod] {
    var pods: [ManagedPod] = []
    for (uid, tracked) in podsByUID
    where tracked.pod.stage == .starting && tracked.pod.isSidecarRunning
      && !tracked.pod.isBeingDeleted && tracked.pod.condition != .deferred
    {
      let isExplained = tracked.reported != nil && tracked.absences == 0
      let interval = isExplained ? Self.recheckInterval : Self.waitingThreshold
      guard now - tracked.since >= interval else { continue }
      podsByUID[uid]?.since = now
      pods.append(tracked.pod)
    }
    return pods
  }

  /// Returns the Event to publish for a waiting Pod, if any.
  mutating func explainWait(of pod: ManagedPod, role: HookStore.Role) -> EventKind? {
    guard var tracked = podsByUID[pod.reference.uid], tracked.pod.stage == .starting else {
      return nil
    }
    defer { podsByUID[pod.reference.uid] = tracked }
    let reason: EventKind
    switch role {
    case .holder: return nil
    case .absent where tracked.hasCrashed: reason = .gaveWay
    case .absent where !pod.hasPrerequisite, .claimant where !pod.hasPrerequisite:
      // A sidecar on a busy node can be slow to start.
      tracked.absences += 1
      guard tracked.absences > 1 else { return nil }
      tracked.reported = .cutOff
      return .cutOff
    case .waiter, .absent, .claimant: reason = .waiting
    }
    tracked.absences = 0
    let isOld = tracked.since - tracked.reportedAt >= PodEventReporter.repeatInterval
    guard exchange(&tracked.reported, with: reason) != reason || isOld else { return nil }
    tracked.reportedAt = tracked.since
    return reason
  }

  /// The Pods that have the holder label or may get it. Empty during a list, when a Pod whose label
  /// must be removed first may be missing.
  func labelCandidates(now: Duration) -> [NamespacedKey: HolderLabeler.Candidates] {
    guard missing == nil else { return [:] }
    var byKey: [NamespacedKey: HolderLabeler.Candidates] = [:]
    for tracked in podsByUID.values where tracked.pod.isStandbyReady || tracked.pod.hasHolderLabel {
      byKey[tracked.pod.key, default: .init()].pods.append(tracked.pod)
      if tracked.pod.isBeingDeleted || now - tracked.changedAt < Self.settlingTime {
        byKey[tracked.pod.key]?.isChanging = true
      }
    }
    return byKey
  }
}
