import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// The facts about one key, which all planners and reports share. None of them changes it.
///
/// The stored properties come from the informers. A method that reads the store throws a ``Query`` until
/// that has been answered, and returns nil if the request has failed. A rule waits for nothing else.
struct KeyView: Sendable {
  /// A request to the store whose answer a rule needs.
  enum Query: Error, Equatable {
    /// - Parameter allowsCached: Whether the answer may be a few seconds old.
    case record(allowsCached: Bool)
    case wasRefused
    case isPosted(Notice)
  }

  /// What the store has answered so far. A value of nil is a request that has failed.
  struct StoreReads: Sendable {
    /// By `allowsCached`.
    var records: [Bool: KeyRecord?] = [:]
    /// When the oldest record was requested.
    var readAt: Duration?
    var wasRefused: Bool??
    var notices: [Notice: Bool?] = [:]
  }

  let key: NamespacedKey
  let resource: ResourceKind
  var now: Duration
  var unixMilliseconds = 0
  /// Nil unless this replica is the leader. Other replicas know only ``refusedUntil``.
  var leaderSince: Duration?

  var pods: [ManagedPod] = []
  /// The Pods that needed the key only to start, and are left to Kubernetes. ``pods`` lacks them.
  var settledPods: [ManagedPod] = []
  /// The last states of the Pods that have left the watch since the previous view. A Pod also leaves
  /// it if it only loses its label.
  var deletedPods: [ManagedPod] = []
  /// When one of the Pods last changed.
  var podsChangedAt: Duration?
  /// False during a list, when ``pods`` may lack one.
  var hasAllPods = true
  /// The Pods that have the key's annotations but no sidecar.
  var podsWithoutSidecar: [PodWithoutSidecar] = []
  /// The workloads that name the key, whether or not their Pods opt in.
  var guardRequests: [GuardRequest] = []
  /// The live Pods that should have the key, and lack it. Nil until Pods and workloads have been listed.
  var unguardedHolders: UnguardedHolders? = UnguardedHolders()
  /// The workloads that want Pods with this key, apart from the Jobs in ``queue``.
  var workloads: [GuardedWorkload] = []
  /// False until the Deployments, ReplicaSets and StatefulSets have been listed, and during a further list.
  var hasAllWorkloads = true
  /// Whether `guard off` has given the key to an unguarded Pod.
  var isGuardOff = false
  /// The nodes whose kubelets do not report, or cannot run containers.
  var unreadyNodes: Set<String> = []
  /// The unreachable nodes. None if they are the majority, because the control plane is then more
  /// likely to be cut off than they are to be dead.
  var deadNodes: Set<String> = []
  /// The nodes that may have a revoked mount. Nil while the watch of Nodes is not current.
  var nodeMounts: [String: NodeMounts]? = [:]
  /// The suspended Jobs and gated Pods. Nil until they have been listed.
  var queue: KeyQueue?
  var lostHolders: [LostHolders.Loss] = []
  /// Until when a Pod that this replica has refused counts as wanting the key.
  var refusedUntil: Duration?
  /// The lookups that have ended since the previous view.
  var answers: [Lookup: Lookup.Answer] = [:]

  /// Whether each change in the store leads to a new view. Otherwise rules must poll.
  var isStoreWatched = false
  /// Marks this installation's Pods, if other clusters can share the store.
  var issuer: String?
  /// The holder, if it can renew its lock in a Lease without the webhook.
  var directRenewer: ObjectReference?
  /// The API server's last answers to ``Lookup/unsafeVolume(_:)``, by the Pod's UID.
  var volumeChecks: [String: Lookup.Answer] = [:]

  var reads = StoreReads()
  /// Whether a write has timed out at the API server. No further one is sent for this view, so that an
  /// outage does not hold up what needs only the store.
  var isAPIServerDown = false

  /// Whether all Pods, workloads and entries have been listed.
  var isComplete: Bool { hasAllPods && hasAllWorkloads && queue != nil }
  /// Whether the key has a workload, an entry, or a Pod that has not ended.
  var isInUse: Bool {
    isGuardOff || !workloads.isEmpty || !podsWithoutSidecar.isEmpty
      || queue?.entries.isEmpty == false
      || pods.contains { !$0.hasEnded }
  }

  func isStranded(_ pod: ManagedPod) -> Bool { pod.node.map(unreadyNodes.contains) ?? false }
  func isOnDeadNode(_ pod: ManagedPod) -> Bool { pod.node.map(deadNodes.contains) ?? false }

  /// Whether a node that does not report may have the Pod's persistent volumes mounted.
  func needsVolumeCheck(_ pod: ManagedPod) -> Bool {
    pod.hasPersistentVolume && pod.stage != .stopped && isStranded(pod)
  }

  /// Whether the hook may have a Pod replaced without fencing its disks, as far as its volumes are concerned.
  func mayEnd(_ pod: ManagedPod) -> Bool {
    guard needsVolumeCheck(pod) else { return true }
    switch volumeChecks[pod.reference.uid] {
    case .no?, .immovable?: return true
    case .movable?: return !pod.deletionFreesVolumes
    default: return false
    }
  }

  /// How a Pod can be replaced while its node is unreachable, given what is known of its volumes.
  func eviction(of pod: ManagedPod) -> ManagedPod.Eviction {
    guard case .forcedIfMovable(let otherwise) = pod.eviction else { return pod.eviction }
    return volumeChecks[pod.reference.uid] == .movable ? .forced : otherwise
  }

  /// The other workloads' Pods without the key for which a controller's new Pods wait. Nil until that is known.
  ///
  /// - Parameters:
  ///   - controller: Nil for bare Pods.
  ///   - incumbents: The workloads that were running before those Pods counted, and wait for none.
  func unguardedHolders(
    delaying controller: WorkloadReference?, incumbents: Set<WorkloadReference>
  ) -> UnguardedHolders? {
    if let controller, incumbents.contains(controller.templateOwner) { return UnguardedHolders() }
    return unguardedHolders?.besides(controller)
  }

  /// The key in the store. With Leases and `allowsCached`, this usually costs no request.
  func record(allowsCached: Bool) throws(Query) -> KeyRecord? {
    if let current = reads.records[false] { return current }
    return try require(reads.records[allowsCached], .record(allowsCached: allowsCached))
  }

  /// Whether any replica has lately refused a Pod that still wants the key.
  func wasRefused() throws(Query) -> Bool? { try require(reads.wasRefused, .wasRefused) }

  func isPosted(_ notice: Notice) throws(Query) -> Bool? {
    try require(reads.notices[notice], .isPosted(notice))
  }

  /// False while the Job controller could still delete a waiting Job's Pods, or count an earlier deadline.
  func hasSettled(_ entry: QueueEntry) -> Bool {
    guard let job = entry.job, entry.isWaiting else { return true }
    return job.isAcknowledged && !job.hasStartTime
      && pods.allSatisfy { $0.jobUID != entry.reference.uid || $0.isBeingDeleted || $0.hasEnded }
  }

  /// How many holders never end by themselves, like the Pods of a Deployment.
  func permanentCount(in record: KeyRecord) -> Int {
    pods.count { $0.isPermanent && !isStranded($0) && record.role(of: $0) == .holder }
  }

  /// Whether a Pod of another cluster holds the key. False if the store cannot tell.
  func isHeldElsewhere() throws(Query) -> Bool {
    guard issuer != nil else { return false }
    return isHeldElsewhere(in: try record(allowsCached: true))
  }

  func isHeldElsewhere(in record: KeyRecord?) -> Bool {
    record?.holders.contains(where: isOfOtherCluster) == true
  }

  func isOfOtherCluster(_ holder: Holder) -> Bool {
    issuer != nil && holder.podUID != nil && holder.issuer != issuer
  }

  private func require<Answer>(_ answer: Answer??, _ query: Query) throws(Query) -> Answer? {
    guard let answer else { throw query }
    return answer
  }
}
