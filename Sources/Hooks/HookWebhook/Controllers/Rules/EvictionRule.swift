import Kubernetes
import PodContract

/// Makes controllers replace the Pods of failed nodes, once the store shows that those cannot run.
///
/// Kubernetes waits five minutes, because the Pods may still be running. An expired lock shows that the
/// supervisor has stopped the application. A Pod that still renews its lock, or its place in the wait
/// queue, has lost only its kubelet, and stays.
struct EvictionRule: KeyRule {
  /// How long a new leader evicts nothing. After an outage of the control plane all locks in Leases
  /// have expired, and sidecars and kubelets need time to report back.
  static let settlingTime = Duration.seconds(15)
  private static let interval = Duration.seconds(2)
  /// A Deployment does not watch for an orphan, so it is woken once its cache has the change.
  private static let wakeDelay = Duration.seconds(1)

  private var dueAt = Duration.zero
  /// The ReplicaSets of the Pods that are being orphaned, by UID.
  private var owners: [String: ControllerReference] = [:]
  private var wakes: [ControllerReference: Duration] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    for (owner, instant) in wakes where decision.hasReached(instant, now: view.now) {
      decision.actions.append(.wake(owner))
      wakes[owner] = nil
    }
    let candidates = view.pods.filter { isEvictable($0, view) || isOrphanable($0, view) }
    guard !candidates.isEmpty, decision.hasReached(dueAt, now: view.now) else { return decision }
    dueAt = view.now + Self.interval
    decision.decideAgain(at: dueAt)
    guard let record = try view.record(allowsCached: false) else { return decision }
    let isSettled = view.leaderSince.map { view.now - $0 >= Self.settlingTime } ?? false
    owners = [:]
    for pod in candidates where record.role(of: pod) == .absent {
      if isEvictable(pod, view) {
        if isSettled {
          decision.actions.append(.evict(pod.reference, isForced: pod.eviction == .forced))
        }
      } else {
        owners[pod.reference.uid] = pod.controller
        decision.actions.append(.orphan(pod.reference))
        decision.decideAgain(at: view.now + Self.wakeDelay)
      }
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .orphan(let pod) = action, let owner = owners[pod.uid] {
      wakes[owner] = now + Self.wakeDelay
    }
  }

  /// A permit does not stop its application when it expires. An eviction that fails halfway would erase
  /// the condition of a deferred Pod.
  private func isEvictable(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    view.resource == .lock && view.isOnDeadNode(pod) && pod.eviction != .never
      && pod.stage != .stopped && pod.condition != .deferred
  }

  /// A Deployment with the strategy `Recreate` waits for its old Pods, and one on a dead node never
  /// ends. Unlike a forced deletion, leaving the ReplicaSet keeps the Pod's volumes attached. A forced
  /// eviction needs the owner.
  private func isOrphanable(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    pod.isBeingDeleted && view.isStranded(pod) && pod.controller?.kind == "ReplicaSet"
      && pod.stage != .stopped && (view.resource == .permit || pod.eviction != .forced)
  }
}
