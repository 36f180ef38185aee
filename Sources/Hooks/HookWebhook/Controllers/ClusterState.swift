import HookStatus
import Kubernetes
import PodContract

/// What the informers have reported, sorted by key. It notes which keys each change concerns.
struct ClusterState: Sendable {
  /// What is kept of a Pod with the sidecar.
  typealias WatchedPod = (pod: ManagedPod, entry: QueueEntry?)

  /// Nil unless this replica is the leader.
  private(set) var leaderSince: Duration?
  private(set) var pods = KeyIndex<ManagedPod>()
  private(set) var queue = QueueSnapshot()
  var suspects = SuspectList()
  private var podsWithoutSidecar = KeyIndex<PodWithoutSidecar>()
  private var deployments = KeyIndex<GuardedDeployment>()
  private var offSwitches = KeyIndex<OffSwitch>()
  /// Kept until a view has shown them.
  private var deletedPods: [NamespacedKey: [ManagedPod]] = [:]
  private var podsChangedAt: [NamespacedKey: Duration] = [:]
  private var lostHolders = LostHolders()
  private var unreadyNodes: Set<String> = []
  private var unreachableNodes: Set<String> = []
  private var limits = KeyLimits()
  private var changedKeys: Set<NamespacedKey> = []

  /// Returns the keys that have changed since the last call, as far as this replica looks after them.
  mutating func takeChangedKeys() -> Set<NamespacedKey> { exchange(&changedKeys, with: []) }

  /// Returns a view without anything from the store, and forgets the deleted Pods that it shows.
  ///
  /// - Parameter nodeCount: Nil while the Nodes are being listed.
  mutating func takeView(
    of key: NamespacedKey, resource: ResourceKind, nodeCount: Int?, now: Duration
  ) -> KeyView {
    var view = KeyView(key: key, resource: resource, now: now, leaderSince: leaderSince)
    view.suspects = suspects.byKey[key] ?? [:]
    guard leaderSince != nil else { return view }
    view.deployments = deployments[key]
    view.isGuardOff = offSwitches.byKey[key] != nil
    view.pods = pods[key]
    view.deletedPods = deletedPods.removeValue(forKey: key) ?? []
    view.podsChangedAt = podsChangedAt[key]
    view.podsWithoutSidecar = podsWithoutSidecar[key]
    view.lostHolders = lostHolders.byKey[key] ?? []
    view.unreadyNodes = unreadyNodes
    view.deadNodes = unreachableNodes.count * 2 <= nodeCount ?? 0 ? unreachableNodes : []
    view.queue = queue[key]
    return view
  }

  // MARK: Changes

  mutating func setLeader(since: Duration?) {
    markAllKeys()
    leaderSince = since
    deletedPods = [:]
    podsWithoutSidecar = KeyIndex()
    deployments = KeyIndex()
    offSwitches = KeyIndex()
    markAllKeys()
  }

  mutating func mark(_ key: NamespacedKey?) {
    if let key, leaderSince != nil || suspects.byKey[key] != nil { changedKeys.insert(key) }
  }

  mutating func markAllKeys() {
    for key in pods.byKey.keys { mark(key) }
    for key in queue.queues.keys { mark(key) }
    for key in podsWithoutSidecar.byKey.keys { mark(key) }
    for key in deployments.byKey.keys { mark(key) }
    for key in offSwitches.byKey.keys { mark(key) }
  }

  /// Replaces the limits, which say what a shared key stands for.
  mutating func setLimits(_ new: KeyLimits) {
    guard new != limits else { return }
    markAllKeys()
    limits = new
    queue.setLimits(new)
    for (uid, var pod) in pods.byKey.values.joined() {
      pod.apply(new)
      pods.set(pod, uid: uid, key: pod.key)
    }
    for (_, deployment) in deployments.byKey.values.joined() {
      apply(.updated(deployment, old: nil))
    }
    for (_, offSwitch) in offSwitches.byKey.values.joined() { apply(.updated(offSwitch, old: nil)) }
    markAllKeys()
  }

  /// - Parameter isWatched: False during a list.
  mutating func apply(_ change: Informer<WatchedPod>.Change, isWatched: Bool, now: Duration) {
    switch change {
    case .updated((var pod, let entry), _):
      let uid = pod.reference.uid
      let old = pods[uid: uid]
      pod.apply(limits, after: old)
      setEntry(uid, to: entry, isWatched: isWatched)
      guard pod != old else { return }
      lostHolders.update(pod, after: old, isGone: false, now: now)
      mark(pods.set(pod, uid: uid, key: pod.key))
      mark(pod.key)
      if isWatched { podsChangedAt[pod.key] = now }
      if let old, old.stage != .stopped,
        pod.stage == .stopped || pod.isBeingDeleted && !old.isBeingDeleted
      {
        expectReplacement(of: pod, now: now)
      }
    case .deleted((var pod, _)):
      let uid = pod.reference.uid
      let old = pods[uid: uid]
      pod.apply(limits, after: old)
      setEntry(uid, to: nil, isWatched: isWatched)
      lostHolders.update(pod, after: old, isGone: true, now: now)
      mark(pods.remove(uid))
      mark(pod.key)
      podsChangedAt[pod.key] = pods.byKey[pod.key] == nil ? nil : now
      if leaderSince != nil { deletedPods[pod.key, default: []].append(pod) }
      if old?.stage != .stopped { expectReplacement(of: pod, now: now) }
    case .listed: break
    }
  }

  /// - Parameter isWatched: False during a list.
  mutating func apply(_ change: Informer<QueueEntry>.Change, isWatched: Bool) {
    switch change {
    case .updated(let job, _): setEntry(job.reference.uid, to: job, isWatched: isWatched)
    case .deleted(let job): setEntry(job.reference.uid, to: nil, isWatched: isWatched)
    case .listed: markAllKeys()
    }
  }

  mutating func apply(_ change: Informer<PriorityClass>.Change) {
    switch change {
    case .updated(let object, _): queue.setPriorityClass(object.name, to: object)
    case .deleted(let object): queue.setPriorityClass(object.name, to: nil)
    case .listed: markAllKeys()
    }
  }

  mutating func apply(_ change: Informer<PodWithoutSidecar>.Change) {
    switch change {
    case .updated(let pod, _):
      mark(podsWithoutSidecar.set(pod, uid: pod.reference.uid, key: pod.key))
      mark(pod.key)
    case .deleted(let pod): mark(podsWithoutSidecar.remove(pod.reference.uid))
    case .listed: break
    }
  }

  mutating func apply(_ change: Informer<GuardedDeployment>.Change) {
    switch change {
    case .updated(let deployment, _):
      let key = limits.aliases[deployment.key] ?? deployment.key
      mark(deployments.set(deployment, uid: deployment.reference.uid, key: key))
      mark(key)
    case .deleted(let deployment): mark(deployments.remove(deployment.reference.uid))
    case .listed: break
    }
  }

  mutating func apply(_ change: Informer<OffSwitch>.Change) {
    switch change {
    case .updated(let offSwitch, _):
      let key = limits.aliases[offSwitch.key] ?? offSwitch.key
      mark(offSwitches.set(offSwitch, uid: offSwitch.uid, key: key))
      mark(key)
    case .deleted(let offSwitch): mark(offSwitches.remove(offSwitch.uid))
    case .listed: break
    }
  }

  mutating func apply(_ change: Informer<KubernetesNode>.Change, isWatched: Bool, now: Duration) {
    let wereUnready = unreadyNodes
    switch change {
    case .updated(let node, let old):
      if node.isReady == old?.isReady, node.isUnreachable == old?.isUnreachable { return }
      forgetNode(node.name)
      if !node.isReady { unreadyNodes.insert(node.name) }
      if node.isUnreachable { unreachableNodes.insert(node.name) }
    case .deleted(let node): forgetNode(node.name)
    case .listed: return markAllKeys()
    }
    // Whether a node counts as dead also depends on the others.
    let concerned = wereUnready.union(unreadyNodes)
    guard isWatched, !concerned.isEmpty else { return }
    for (_, pod) in pods.byKey.values.joined() {
      guard let node = pod.node, concerned.contains(node) else { continue }
      mark(pod.key)
      if !wereUnready.contains(node) { lostHolders.update(pod, after: pod, isGone: true, now: now) }
    }
  }

  /// Stops waiting for the successors that have not come in time.
  mutating func expireLostHolders(now: Duration) {
    for key in lostHolders.removeExpired(now: now) { mark(key) }
  }

  private mutating func forgetNode(_ name: String) {
    unreadyNodes.remove(name)
    unreachableNodes.remove(name)
  }

  private mutating func setEntry(_ uid: String, to entry: QueueEntry?, isWatched: Bool) {
    mark(queue.key(of: uid))
    queue.setEntry(uid, to: entry, isWatched: isWatched)
    mark(queue.key(of: uid))
  }

  /// Follows the controller of a Pod that is ending, in case the API server cannot reach the webhook.
  private mutating func expectReplacement(of pod: ManagedPod, now: Duration) {
    guard leaderSince != nil, let controller = pod.controller else { return }
    suspects.add(
      controller, for: pod.key, waitingFor: .seconds(3), isReported: controller.kind != "Job",
      now: now)
  }
}
