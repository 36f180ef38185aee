import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Makes controllers replace the Pods of failed nodes, once the store shows that those cannot run.
///
/// Kubernetes waits five minutes, because the Pods may still be running. An expired lock shows that the
/// supervisor has stopped the application. A Pod that still renews its lock, or its place in the wait
/// queue, has lost only its kubelet, and stays. So does one whose volumes ``VolumeRule`` has not found safe.
///
/// An eviction counts as a failure of a Job, and a healthy node can count as unreachable after an outage
/// of the API server. So a Pod that can complete is evicted only if its application may have been
/// interrupted: its kubelet has seen it, and has had time to report a success.
struct EvictionRule: KeyRule {
  /// How long sidecars and kubelets get to report back. A new leader evicts nothing for this time,
  /// because all locks in Leases have expired after an outage of the control plane.
  static let settlingTime = Duration.seconds(15)
  private static let interval = Duration.seconds(2)
  private static let retryInterval = Duration.seconds(5)
  /// A Deployment does not watch for an orphan, so it is woken once its cache has the change.
  private static let wakeDelay = Duration.seconds(1)

  /// The Pods that stay, because the API server has refused the last attempt to fence their disks.
  private(set) var unfenced: [ObjectReference: Problem] = [:]
  private var dueAt = Duration.zero
  /// Since when the store has not known each candidate, by UID.
  private var absentSince: [String: Duration] = [:]
  /// When each Pod was last evicted or orphaned, by UID.
  private var triedAt: [String: Duration] = [:]
  /// The controller of the last such Pod.
  private var lastOwner: WorkloadReference?
  private var wakes: [WorkloadReference: Duration] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    for (owner, instant) in wakes where decision.hasReached(instant, now: view.now) {
      decision.actions.append(.wake(owner))
      wakes[owner] = nil
    }
    let candidates = view.pods.filter {
      (isEvictable($0, view) || isOrphanable($0, view))
        && (view.mayEnd($0) || view.eviction(of: $0) == .forced)
    }
    if candidates.isEmpty { absentSince = [:] }
    unfenced = unfenced.filter { pod, _ in candidates.contains { $0.reference == pod } }
    guard !candidates.isEmpty, decision.hasReached(dueAt, now: view.now) else { return decision }
    dueAt = view.now + Self.interval
    decision.decideAgain(at: dueAt)
    guard let record = try view.record(allowsCached: false) else {
      return decision
    }
    let absent = candidates.filter { record.role(of: $0) == .absent }
    let known = exchange(&absentSince, with: [:])
    for uid in absent.map(\.reference.uid) { absentSince[uid] = known[uid] ?? view.now }
    unfenced = unfenced.filter { absentSince[$0.key.uid] != nil }
    triedAt = triedAt.filter { view.now - $1 < Self.retryInterval }
    let due = absent.first {
      triedAt[$0.reference.uid] == nil && (isSettled($0, view) || !isEvictable($0, view))
    }
    guard let pod = due else { return decision }
    // Each Pod gets a read of its own.
    triedAt[pod.reference.uid] = view.now
    unfenced[pod.reference] = nil
    dueAt = view.now
    decision.decideAgain(at: dueAt)
    lastOwner = pod.controller
    let eviction: PodDirective.DeletionReason =
      view.eviction(of: pod) == .forced ? .deadNodeForced : .deadNode
    let reason = isEvictable(pod, view) ? eviction : .stuckTerminating
    // Kubernetes detaches the disks of a Pod that is gone, whether or not the hook releases them. So the deletion
    // waits until the fence is set.
    if reason == .deadNodeForced, case .forcedIfMovable = pod.eviction, let node = pod.node {
      decision.actions.append(.fenceDisks(of: pod.reference, on: node))
    }
    decision.actions.append(.direct(pod.reference, .delete(reason)))
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    guard case .direct(_, .delete(.stuckTerminating)) = action, let lastOwner else { return }
    wakes[lastOwner] = now + Self.wakeDelay
  }

  mutating func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView)
    -> Duration?
  {
    if case .fenceDisks(let pod, let node) = action {
      unfenced[pod] = .diskNotFenced(node: node, reason: reason)
    }
    return nil
  }

  private func isSettled(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    let since = pod.canComplete ? absentSince[pod.reference.uid] : view.leaderSince
    return since.map { view.now - $0 >= Self.settlingTime } ?? false
  }

  /// A permit does not stop its application when it expires. An eviction that fails halfway would erase
  /// the condition of a deferred Pod.
  private func isEvictable(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    view.resource == .lock && view.isOnDeadNode(pod) && view.eviction(of: pod) != .never
      && pod.stage != .stopped && pod.condition != .deferred
      && (!pod.canComplete || pod.hasStatus && pod.application != .succeeded)
  }

  /// A Deployment with the strategy `Recreate` waits for its old Pods, and one on a dead node never
  /// ends. Unlike a forced deletion, leaving the ReplicaSet keeps the Pod's volumes attached. A forced
  /// eviction needs the owner.
  private func isOrphanable(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    guard pod.isBeingDeleted, view.isStranded(pod), pod.controller?.kind == "ReplicaSet",
      pod.stage != .stopped
    else { return false }
    if view.resource == .lock { return view.eviction(of: pod) != .forced }
    // The lock's hook decides about a Pod whose disks it may move.
    if case .forcedIfMovable = pod.eviction { return !pod.hasOtherSidecar }
    return true
  }
}
