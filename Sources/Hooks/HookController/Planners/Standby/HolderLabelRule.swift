import Coordination
import HookFacts
import Kubernetes

/// Keeps the holder label on exactly those `standby: ready` Pods that hold their lock or a permit,
/// so that a Service can select them. It removes labels before it adds any, so that a Service never
/// selects a former holder together with its successor.
///
/// The label only routes traffic: mutual exclusion never depends on it.
struct HolderLabelRule: KeyRule {
  /// How often a store without a watch is read while a handover is likely, and otherwise. A handover
  /// changes nothing in a standby's status.
  private static let fastInterval = Duration.milliseconds(200)
  private static let slowInterval = Duration.milliseconds(500)
  /// How long after a Pod's last change a handover counts as likely.
  private static let settlingTime = Duration.seconds(30)
  /// Slows down the polling of large semaphores, because each read returns all permits.
  private static let delayPerPod = Duration.milliseconds(2)
  /// How long to wait after a failure, and for the watch to show a change.
  private static let retryInterval = Duration.seconds(1)
  /// How long labels wait for a handover. A patch would compete with the next Pod's acquisition.
  private static let handoverTime = Duration.milliseconds(200)

  /// The UIDs of Pods that may have the label although the watch does not show it yet.
  private var labeled: Set<String> = []
  /// The changes that have just succeeded, by UID.
  private var recent: [String: (isHolder: Bool, at: Duration)] = [:]
  /// When the last changes were requested, and how many of them have not succeeded.
  private var attempt = (at: Duration.zero, failures: 0)
  /// Since when a waiter could acquire.
  private var vacantSince: Duration?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let pods = view.pods.filter {
      $0.isStandbyReady || $0.hasHolderLabel || labeled.contains($0.reference.uid)
    }
    labeled.formIntersection(pods.map(\.reference.uid))
    recent = recent.filter { view.now - $1.at < Self.retryInterval }
    if pods.isEmpty { return decision }
    if attempt.failures > 0, !decision.hasReached(attempt.at + Self.retryInterval, now: view.now) {
      return decision
    }
    // A Pod whose label must be removed first may be missing.
    guard view.hasAllPods, let record = try view.record(allowsCached: true) else {
      decision.decideAgain(at: view.now + Self.retryInterval)
      return decision
    }
    vacantSince = max(record.shortfall, 0) < record.waiters.count ? vacantSince ?? view.now : nil
    if let vacantSince, !decision.hasReached(vacantSince + Self.handoverTime, now: view.now) {
      return decision
    }
    var additions: [KeyAction] = []
    for pod in pods {
      let uid = pod.reference.uid
      let isHolder = pod.isStandbyReady && record.grant(boundTo: uid) != nil
      let mayBeWrong = pod.hasHolderLabel != isHolder || !isHolder && labeled.contains(uid)
      guard mayBeWrong else { continue }
      decision.decideAgain(at: view.now + Self.retryInterval)
      if recent[uid]?.isHolder == isHolder { continue }
      recent[uid] = nil
      if isHolder {
        // Recorded first, because a request that fails may still take effect.
        labeled.insert(uid)
        additions.append(.setHolderLabel(pod.reference, isHolder: true))
      } else {
        decision.actions.append(.setHolderLabel(pod.reference, isHolder: false))
      }
    }
    decision.actions += additions
    attempt = (view.now, decision.actions.count)
    if view.isStoreWatched {
      decision.decideAgain(at: record.expiresAt)
    } else {
      decision.decideAgain(at: view.now + Self.pollInterval(for: pods, view))
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    guard case .setHolderLabel(let pod, let isHolder) = action else { return }
    attempt.failures -= 1
    recent[pod.uid] = (isHolder, now)
    if !isHolder { labeled.remove(pod.uid) }
  }

  private static func pollInterval(for pods: [ManagedPod], _ view: KeyView) -> Duration {
    let hasChanged = view.podsChangedAt.map { view.now - $0 < settlingTime } ?? false
    let isLikely = hasChanged || pods.contains(where: \.isBeingDeleted)
    return max(isLikely ? fastInterval : slowInterval, delayPerPod * pods.count)
  }
}
