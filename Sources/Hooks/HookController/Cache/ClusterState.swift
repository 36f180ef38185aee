import HookFacts
import HookStatus
import Kubernetes
import PodContract
import PodInjection

/// What the informers have reported, sorted by key. It notes which keys each change concerns.
struct ClusterState: Sendable {
  /// What is kept of a Pod with the sidecar. As a struct, it would take a kilobyte in each free slot of a dictionary.
  final class WatchedPod: Sendable {
    let pod: ManagedPod
    let entry: QueueEntry?

    init(_ pod: ManagedPod, entry: QueueEntry? = nil) {
      self.pod = pod
      self.entry = entry
    }
  }

  /// How long a deleted Pod shows that its workload's adoption is over. Its successor comes sooner.
  private static let successorTime = Duration.seconds(60)

  /// Nil unless this replica is the leader.
  private(set) var leaderSince: Duration?
  private(set) var pods = KeyIndex<ManagedPod>()
  private(set) var queue = QueueSnapshot()
  private var unguardedPods = UnguardedPodIndex()
  private var workloads = KeyIndex<GuardedWorkload>()
  /// The kinds of workloads whose lists are complete.
  private var listedKinds: Set<BuiltInKind> = []
  private var offSwitches = KeyIndex<OffSwitch>()
  /// Kept until a view has shown them.
  private var deletedPods: [NamespacedKey: [ManagedPod]] = [:]
  private var answers: [NamespacedKey: [Lookup: Lookup.Answer]] = [:]
  /// The lookups whose answers no view has shown yet.
  private var lookups: [NamespacedKey: Set<Lookup>] = [:]
  /// Only a key that is held can have one, so the store bounds their number.
  private var refusedUntil: [NamespacedKey: Duration] = [:]
  private var podsChangedAt: [NamespacedKey: Duration] = [:]
  private var lostHolders = LostHolders()
  /// The workloads that have lately had a Pod which was let through, and until when that is remembered.
  private var formerWorkloads: [NamespacedKey: [WorkloadReference: Duration]] = [:]
  /// What the last deleted Pod of each ReplicaSet ran, and until when that is remembered.
  private var lastImages: [WorkloadReference: (images: PinnedImages, until: Duration)] = [:]
  /// The key of each Pod that has not ended, by its ``WorkloadReference/templateOwner`` and its UID.
  private var workloadKeys: [WorkloadReference: [String: NamespacedKey]] = [:]
  private var unreadyNodes: Set<String> = []
  private var unreachableNodes: Set<String> = []
  private(set) var mounts = NodeMountIndex()
  /// How many entries of ``workloads`` each StatefulSet with a key for each Pod has, by its UID.
  private var memberCounts: [String: Int] = [:]
  private var limits = KeyLimits()
  private var changedKeys: Set<NamespacedKey> = []

  /// - Parameter drivers: The CSI drivers whose detach revokes access.
  init(drivers: Set<String> = []) { mounts.drivers = drivers }

  /// Returns the keys that have changed since the last call, as far as this replica looks after them.
  mutating func takeChangedKeys() -> Set<NamespacedKey> { exchange(&changedKeys, with: []) }

  /// Returns a view without anything from the store, and forgets the deleted Pods and answers that it shows.
  ///
  /// - Parameter nodeCount: Nil while the Nodes are being listed.
  mutating func takeView(
    of key: NamespacedKey, resource: ResourceKind, nodeCount: Int?, now: Duration
  ) -> KeyView {
    var view = KeyView(key: key, resource: resource, now: now, leaderSince: leaderSince)
    view.refusedUntil = refusedUntil[key]
    view.answers = answers.removeValue(forKey: key) ?? [:]
    lookups[key]?.subtract(view.answers.keys)
    if lookups[key]?.isEmpty == true { lookups[key] = nil }
    guard leaderSince != nil else { return view }
    let users = KeyUsers(pods: pods[key], workloads: workloads[key])
    view.workloads = users.workloads
    view.hasAllWorkloads = listedKinds.isSuperset(of: [.deployment, .replicaSet, .statefulSet])
    view.isGuardOff = offSwitches.byKey[key] != nil
    view.pods = users.pods
    view.settledPods = users.settledPods
    view.deletedPods = deletedPods.removeValue(forKey: key) ?? []
    view.podsChangedAt = podsChangedAt[key]
    view.podsWithoutSidecar = unguardedPods.annotated[key]
    view.guardRequests = ownKeys(of: key).flatMap { unguardedPods.requests.all[$0] }
    view.unguardedHolders = unguardedHolders(of: key)
    view.lostHolders = lostHolders.byKey[key] ?? []
    view.unreadyNodes = unreadyNodes
    view.deadNodes = unreachableNodes.count * 2 <= nodeCount ?? 0 ? unreachableNodes : []
    view.nodeMounts = nodeCount == nil ? nil : mounts.nodes
    view.queue = queue[key]
    return view
  }

  /// Whether the Pods without the sidecar have ever been listed.
  var hasListedUnguardedPods: Bool { unguardedPods.isSynced }

  /// The live Pods that should have a key and lack it, as far as the watches have shown them.
  func unguardedHolders(of key: NamespacedKey) -> UnguardedHolders {
    var holders = UnguardedHolders()
    // Objects without a valid key have nothing in common.
    for own in ownKeys(of: key) where !own.key.isEmpty {
      holders.counts.merge(unguardedPods.holders(of: own), uniquingKeysWith: +)
      for request in unguardedPods.requests.all[own] {
        let count = workloadKeys[request.workload]?.count { uid, other in
          other.key != own.key && pods[uid: uid]?.isLetThrough == true
        }
        if let count, count > 0 { holders.counts[request.workload, default: 0] += count }
      }
    }
    return holders
  }

  func history(of replicaSet: WorkloadReference, key: NamespacedKey) -> RevisionHistory {
    guard replicaSet.kind == "ReplicaSet" else { return RevisionHistory() }
    return RevisionHistory(
      of: replicaSet, among: workloads[key], pods: pods[key],
      lastImages: lastImages[replicaSet]?.images)
  }

  /// A key, and what the namespaces that share it call it.
  private func ownKeys(of key: NamespacedKey) -> [NamespacedKey] {
    [key] + limits.aliases.filter { $1 == key }.keys
  }

  /// Whether a workload is known to have no Pod without this key. Otherwise a list must tell.
  ///
  /// A watch that lags can miss a new Pod. So its word counts only once the adoption is over: when a Pod of the
  /// workload has been let through.
  func isFullyGuarded(_ controller: WorkloadReference, by key: NamespacedKey) -> Bool {
    if unguardedPods.mayHavePods(of: controller) { return false }
    let workload = Self.workload(of: controller)
    let keys = workload.kind == "Deployment" ? workloadKeys[workload] : nil
    if keys?.values.contains(where: { $0 != key }) == true { return false }
    let hasPod = pods.byKey[key]?.values.contains {
      $0.isLetThrough && $0.controller.map(Self.workload) == workload
    }
    return hasPod == true || formerWorkloads[key]?[workload] != nil
  }

  /// The names of a CronJob's Jobs differ only in their last part, like those of a Deployment's ReplicaSets.
  private static func workload(of controller: WorkloadReference) -> WorkloadReference {
    guard controller.kind == "Job", let end = controller.name.lastIndex(of: "-") else {
      return controller.workload
    }
    return .init(
      kind: "CronJob", namespace: controller.namespace, name: String(controller.name[..<end]))
  }

  // MARK: Changes

  mutating func setLeader(since: Duration?) {
    markAllKeys()
    leaderSince = since
    deletedPods = [:]
    // Only the leader watches Jobs.
    for (uid, each) in workloads.byKey.values.joined() where each.kind == .job {
      workloads.remove(uid)
    }
    listedKinds = []
    offSwitches = KeyIndex()
    markAllKeys()
  }

  mutating func mark(_ key: NamespacedKey?) {
    if let key, leaderSince != nil { changedKeys.insert(key) }
  }

  /// Marks a namespace's own key, and the semaphore that it stands for.
  private mutating func markShared(_ key: NamespacedKey?) {
    mark(key)
    mark(key.flatMap { limits.aliases[$0] })
  }

  mutating func noteRefusal(of key: NamespacedKey, until: Duration) {
    refusedUntil[key] = max(refusedUntil[key] ?? until, until)
    changedKeys.insert(key)
  }

  mutating func forgetRefusals(of key: NamespacedKey) { refusedUntil[key] = nil }

  /// Returns false if the lookup is in progress, or no view has shown its answer yet.
  mutating func begin(_ lookup: Lookup, for key: NamespacedKey) -> Bool {
    lookups[key, default: []].insert(lookup).inserted
  }

  mutating func finish(_ lookup: Lookup, for key: NamespacedKey, with answer: Lookup.Answer) {
    if case (.unguardedPods(let workload), .pods(let found)) = (lookup, answer) {
      noteUnguardedPods(found.count, of: workload)
    }
    answers[key, default: [:]][lookup] = answer
    changedKeys.insert(key)
  }

  mutating func noteUnguardedPods(_ count: Int, of workload: WorkloadReference) {
    unguardedPods.note(count, of: workload)
  }

  mutating func markAllKeys() {
    for key in pods.byKey.keys { mark(key) }
    for key in queue.queues.keys { mark(key) }
    for key in unguardedPods.annotated.byKey.keys { mark(key) }
    for key in unguardedPods.requests.all.byKey.keys { markShared(key) }
    for key in workloads.byKey.keys { mark(key) }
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
      indexKey(of: pod, after: nil)
      pods.set(pod, uid: uid, key: pod.key)
    }
    for (id, workload) in workloads.byKey.values.joined() { set(workload, id: id) }
    for (_, offSwitch) in offSwitches.byKey.values.joined() { apply(.updated(offSwitch, old: nil)) }
    markAllKeys()
  }

  /// - Parameter isWatched: False during a list.
  mutating func apply(_ change: Informer<WatchedPod>.Change, isWatched: Bool, now: Duration) {
    switch change {
    case .updated(let watched, _):
      var pod = watched.pod
      let uid = pod.reference.uid
      let old = pods[uid: uid]
      pod.apply(limits, after: old)
      setEntry(uid, to: watched.entry, isWatched: isWatched)
      guard pod != old else { return }
      lostHolders.update(pod, after: old, isGone: false, now: now)
      indexKey(of: pod, after: old)
      mark(pods.set(pod, uid: uid, key: pod.key))
      mark(pod.key)
      if isWatched { podsChangedAt[pod.key] = now }
    case .deleted(let watched):
      var pod = watched.pod
      let uid = pod.reference.uid
      let old = pods[uid: uid]
      pod.apply(limits, after: old)
      setEntry(uid, to: nil, isWatched: isWatched)
      lostHolders.update(pod, after: old, isGone: true, now: now)
      if pod.isLetThrough, let workload = pod.replacingWorkload,
        let request = unguardedPods.requests[workload.hashValue],
        !ownKeys(of: pod.key).contains(request.key)
      {
        expectSuccessor(ofPod: uid, for: request, now: now)
      }
      indexKey(of: nil, after: old)
      if pod.isLetThrough, let workload = pod.controller.map(Self.workload) {
        formerWorkloads[pod.key, default: [:]][workload] = now + Self.successorTime
      }
      if let controller = pod.controller, let images = old?.images ?? pod.images {
        lastImages[controller] = (images, now + Self.successorTime)
      }
      mark(pods.remove(uid))
      mark(pod.key)
      podsChangedAt[pod.key] = pods.byKey[pod.key] == nil ? nil : now
      if leaderSince != nil { deletedPods[pod.key, default: []].append(pod) }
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

  mutating func apply(_ change: Reflector<UnguardedPodIndex.Pod>.Change, now: Duration) {
    if case .deleted(let pod) = change, let request = unguardedPods.request(for: pod) {
      expectSuccessor(ofPod: pod.uid, for: request, now: now)
    }
    for key in unguardedPods.apply(change) { markShared(key) }
  }

  /// See ``GuardRequestIndex/set(_:uid:isDeleted:)``.
  mutating func setRequest(_ request: GuardRequest?, uid: String, isDeleted: Bool = false) {
    guard isDeleted || request != unguardedPods.requests.all[uid: uid] else { return }
    for key in unguardedPods.setRequest(request, uid: uid, isDeleted: isDeleted) { markShared(key) }
  }

  /// - Parameter isWatched: False during a list.
  mutating func apply(
    _ change: Informer<GuardedWorkload>.Change, of kind: BuiltInKind, isWatched: Bool
  ) {
    if !isWatched { listedKinds.remove(kind) }
    switch change {
    case .updated(let workload, _):
      let uid = workload.reference.uid
      guard let members = workload.members else {
        setMembers([], uid: uid)
        return set(workload, id: uid)
      }
      mark(workloads.remove(uid))
      setMembers(members, uid: uid)
    case .deleted(let workload): removeWorkload(uid: workload.reference.uid)
    case .listed:
      listedKinds.insert(kind)
      for key in workloads.byKey.keys { mark(key) }
    }
  }

  mutating func removeWorkload(uid: String) {
    mark(workloads.remove(uid))
    setMembers([], uid: uid)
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
      if mounts.update(node, old: old, now: now), isWatched { markKeysWaitingForVolumes() }
      if node.isReady == old?.isReady, node.isUnreachable == old?.isUnreachable { return }
      forgetNode(node.name)
      if !node.isReady { unreadyNodes.insert(node.name) }
      if node.isUnreachable { unreachableNodes.insert(node.name) }
    case .deleted(let node):
      forgetNode(node.name)
      if mounts.remove(node, now: now) { markKeysWaitingForVolumes() }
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

  /// Stops waiting for the successors that have not come in time, and forgets old refusals.
  mutating func removeExpired(now: Duration) {
    for key in lostHolders.removeExpired(now: now) { mark(key) }
    if mounts.settle(now: now) { markKeysWaitingForVolumes() }
    refusedUntil = refusedUntil.filter { $1 > now }
    lastImages = lastImages.filter { $1.until > now }
    formerWorkloads = formerWorkloads.mapValues { $0.filter { $1 > now } }.filter { !$1.isEmpty }
  }

  /// Keeps the place of a Pod that has run without its workload's key.
  private mutating func expectSuccessor(ofPod uid: String, for request: GuardRequest, now: Duration)
  {
    guard request.isOptedIn, [.deployment, .statefulSet].contains(request.kind) else { return }
    let key = limits.aliases[request.key] ?? request.key
    lostHolders.add(podUID: uid, of: request.workload, key: key, now: now)
  }

  private mutating func markKeysWaitingForVolumes() {
    for (_, pod) in pods.byKey.values.joined() where pod.hasVolumeClaim && !pod.isSidecarRunning {
      mark(pod.key)
    }
  }

  private mutating func setMembers(_ members: [GuardedWorkload], uid: String) {
    for (index, member) in members.enumerated() where workloads[uid: "\(uid)/\(index)"] != member {
      set(member, id: "\(uid)/\(index)")
    }
    for index in stride(from: members.count, to: memberCounts[uid] ?? 0, by: 1) {
      mark(workloads.remove("\(uid)/\(index)"))
    }
    memberCounts[uid] = members.isEmpty ? nil : members.count
  }

  private mutating func set(_ workload: GuardedWorkload, id: String) {
    let key = limits.aliases[workload.key] ?? workload.key
    mark(workloads.set(workload, uid: id, key: key))
    mark(key)
  }

  private mutating func indexKey(of pod: ManagedPod?, after old: ManagedPod?) {
    if let old, let workload = old.controller?.templateOwner {
      workloadKeys[workload]?[old.reference.uid] = nil
      if workloadKeys[workload]?.isEmpty == true { workloadKeys[workload] = nil }
      markShared(unguardedPods.requests.key(of: workload))
    }
    guard let pod, !pod.hasEnded, let workload = pod.controller?.templateOwner else { return }
    workloadKeys[workload, default: [:]][pod.reference.uid] = pod.key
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
}
