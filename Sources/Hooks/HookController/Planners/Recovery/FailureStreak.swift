import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// The Pods of a key whose main containers have lately crashed. Such Pods probably fail for the same reason, so one
/// does not stop its running containers only to let another have a second try.
struct FailureStreak: Sendable {
  /// How long after the last crash all Pods count as untried again. The kubelet resets its restart delay then too.
  private static let resetTime = Duration.seconds(600)

  /// The controller of each Pod that has crashed, or replaces one that has. By UID.
  private var tried: [String: WorkloadReference?] = [:]
  /// How many of each controller's tried Pods have no replacement yet.
  private var vacancies: [WorkloadReference: Int] = [:]
  private var known: Set<String> = []
  private var crashSeenAt: Duration?

  mutating func observe(_ view: KeyView) {
    let crashed = view.pods.filter { $0.isStaying && $0.isDown && $0.runs.crash != nil }
    if !crashed.isEmpty { crashSeenAt = view.now }
    guard let crashSeenAt, view.now < crashSeenAt + Self.resetTime else {
      self = FailureStreak()
      return
    }
    guard view.hasAllPods else { return }
    let staying = view.pods.filter(\.isStaying)
    let uids = Set(staying.map(\.reference.uid))
    for (uid, controller) in tried where !uids.contains(uid) {
      tried.removeValue(forKey: uid)
      if let controller { vacancies[controller, default: 0] += 1 }
    }
    for pod in staying where !known.contains(pod.reference.uid) {
      guard let controller = pod.controller, let count = vacancies[controller] else { continue }
      vacancies[controller] = count > 1 ? count - 1 : nil
      tried.updateValue(controller, forKey: pod.reference.uid)
    }
    for pod in crashed { tried.updateValue(pod.controller, forKey: pod.reference.uid) }
    known = uids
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
}
