import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// The Pods of a key whose main containers have lately crashed. Such Pods probably fail for the same reason, so one
/// does not stop its running containers only to let another have a second try.
///
/// The cause may pass for one Pod only. So the others get a further try after ten minutes, and then ever less often.
struct FailureStreak: Sendable {
  /// How long after the last crash all Pods count as untried again. The kubelet resets its restart delay then too.
  private static let resetTime = Duration.seconds(600)

  /// The controller of each Pod that has crashed, or replaces one that has. By UID.
  private var tried: [String: WorkloadReference?] = [:]
  /// How many of each controller's tried Pods have no replacement yet.
  private var unreplaced: [WorkloadReference: Int] = [:]
  private var known: Set<String> = []
  /// When the streak began, when its last crash was seen, and when ``tried`` is emptied next.
  private var times: (start: Duration, lastCrash: Duration, retry: Duration)?

  mutating func observe(_ view: KeyView, _ decision: inout Decision) {
    let crashed = view.pods.filter { $0.isStaying && $0.isDownAfterCrash }
    if let times, crashed.isEmpty, view.now >= times.lastCrash + Self.resetTime {
      self = FailureStreak()
    }
    guard view.hasAllPods, times != nil || !crashed.isEmpty else { return }
    var next = times ?? (view.now, view.now, view.now + Self.resetTime)
    if !crashed.isEmpty { next.lastCrash = view.now }
    if decision.hasReached(next.retry, now: view.now) {
      tried = [:]
      unreplaced = [:]
      next.retry = view.now + (view.now - next.start) * 2
    }
    times = next
    followReplacements(among: view.pods.filter(\.isStaying))
    for pod in crashed { tried.updateValue(pod.controller, forKey: pod.reference.uid) }
  }

  /// Whether all Pods that would take the key from this one have failed too.
  func hasOnlyFailedRivals(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    if view.queue?.entries.values.contains(where: \.isWaiting) == true { return false }
    let rivals = view.pods.filter {
      let waits = $0.stage == .starting && $0.isLetThrough && $0.condition != .withdrawn
      return waits && $0.isStaying && $0.reference != pod.reference
    }
    return !rivals.isEmpty && rivals.allSatisfy { $0.isDown || tried[$0.reference.uid] != nil }
  }

  /// A Pod that has given way is often outdated, and gets replaced.
  private mutating func followReplacements(among pods: [ManagedPod]) {
    let uids = Set(pods.map(\.reference.uid))
    for (uid, controller) in tried where !uids.contains(uid) {
      tried.removeValue(forKey: uid)
      if let controller { unreplaced[controller, default: 0] += 1 }
    }
    for pod in pods where !known.contains(pod.reference.uid) {
      guard let controller = pod.controller, let count = unreplaced[controller] else { continue }
      unreplaced[controller] = count > 1 ? count - 1 : nil
      tried.updateValue(controller, forKey: pod.reference.uid)
    }
    known = uids
  }
}
