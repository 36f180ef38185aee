import Coordination
import HookStatus
import Kubernetes
import PodContract
import PodInjection

/// Everything that a ``KeyRule`` can know about one key.
///
/// The stored properties come from the informers. What needs a request is read by a method, which
/// throws a ``Query`` until it has been answered, and returns nil if the request has failed.
struct KeyView: Sendable {
  /// A request whose answer a rule needs.
  enum Query: Error, Equatable {
    /// - Parameter allowsCached: Whether the answer may be a few seconds old.
    case record(allowsCached: Bool)
    case isGone(ObjectReference)
    case hasObsoleteCA(ObjectReference)
    case unguardedPods(WorkloadReference)
    case controller(WorkloadReference)
    case rollout(WorkloadReference)
    case warning(ObjectReference, filter: String, since: Int)
    case replicas(WorkloadReference)
    case wasRefused
  }

  /// The Pods of a workload that have no sidecar.
  struct UnguardedPods: Sendable, Equatable {
    var count = 0
    /// Those of the first few.
    var names: [String] = []
    /// Whether one of those runs the application.
    var isServing = false
  }

  /// Whether a ReplicaSet, Job or other controller still has to create guarded Pods.
  enum ControllerState: Sendable, Equatable {
    /// It does not exist, or its kind is not built in.
    case unknown
    case complete
    /// - Parameter policy: Nil if the annotations are invalid.
    case lacksPods(NamespacedKey, policy: PodAnnotations.Policy?)
  }

  /// The answers so far. A value of nil is a request that has failed.
  struct Answers: Sendable {
    /// By `allowsCached`.
    var records: [Bool: KeyRecord?] = [:]
    /// When the oldest of those was requested.
    var readAt: Duration?
    var isGone: [ObjectReference: Bool?] = [:]
    var hasObsoleteCA: [ObjectReference: Bool?] = [:]
    var unguardedPods: [WorkloadReference: UnguardedPods?] = [:]
    var controllers: [WorkloadReference: ControllerState?] = [:]
    var rollouts: [WorkloadReference: Rollout?] = [:]
    var warnings: [ObjectReference: String?] = [:]
    var replicas: [WorkloadReference: Int?] = [:]
    var wasRefused: Bool??
    /// Whether a request to the API server has timed out. No further one is sent for this view, so that
    /// an outage does not hold up what needs only the store.
    var isAPIServerDown = false
  }

  let key: NamespacedKey
  let resource: ResourceKind
  var now: Duration
  var unixMilliseconds = 0
  /// Nil unless this replica is the leader. Other replicas only look after ``suspects``.
  var leaderSince: Duration?

  var pods: [ManagedPod] = []
  /// The last states of the Pods that have left the watch since the previous view. A Pod also leaves
  /// it if it only loses its label.
  var deletedPods: [ManagedPod] = []
  /// When one of the Pods last changed.
  var podsChangedAt: Duration?
  /// False during a list, when ``pods`` may lack one.
  var hasAllPods = true
  /// The Pods that have the key's annotations but no sidecar.
  var podsWithoutSidecar: [PodWithoutSidecar] = []
  var deployments: [GuardedDeployment] = []
  /// Whether `guard off` has given the key to an unguarded Pod.
  var isGuardOff = false
  /// The nodes whose kubelets do not report, or cannot run containers.
  var unreadyNodes: Set<String> = []
  /// The unreachable nodes. None if they are the majority, because the control plane is then more
  /// likely to be cut off than they are to be dead.
  var deadNodes: Set<String> = []
  /// The suspended Jobs and gated Pods. Nil until they have been listed.
  var queue: KeyQueue?
  var lostHolders: [LostHolders.Loss] = []
  var suspects: [WorkloadReference: Suspect] = [:]

  /// Whether each change in the store leads to a new view. Otherwise rules must poll.
  var isStoreWatched = false
  /// Marks this installation's Pods, if other clusters can share the store.
  var issuer: String?
  /// The holder, if it can renew its lock in a Lease without the webhook.
  var directRenewer: ObjectReference?
  /// Whether ``DeferralRule`` has found the application running in an unguarded Pod.
  var isServedUnguarded = false
  /// The entries to which ``QueueRule`` has given their turn.
  var turns: [AdmittedEntry] = []
  /// Why the API server has refused that rule's change of an entry, by UID.
  var refusedEntries: [String: String] = [:]
  /// See ``CannotStartRule/jobsOverQuota``.
  var jobsOverQuota: Set<String> = []

  var answers = Answers()

  func isStranded(_ pod: ManagedPod) -> Bool { pod.node.map(unreadyNodes.contains) ?? false }
  func isOnDeadNode(_ pod: ManagedPod) -> Bool { pod.node.map(deadNodes.contains) ?? false }

  /// The key in the store. With Leases and `allowsCached`, this usually costs no request.
  func record(allowsCached: Bool) throws(Query) -> KeyRecord? {
    if let current = answers.records[false] { return current }
    return try require(answers.records[allowsCached], .record(allowsCached: allowsCached))
  }

  /// Whether the API server confirms that a Pod does not exist.
  func isGone(_ pod: ObjectReference) throws(Query) -> Bool? {
    try require(answers.isGone[pod], .isGone(pod))
  }

  /// Whether a Pod's sidecar trusts none of the webhook's present CAs.
  func hasObsoleteCA(_ pod: ObjectReference) throws(Query) -> Bool? {
    try require(answers.hasObsoleteCA[pod], .hasObsoleteCA(pod))
  }

  func unguardedPods(of controller: WorkloadReference) throws(Query) -> UnguardedPods? {
    try require(answers.unguardedPods[controller], .unguardedPods(controller))
  }

  /// Nil also if ``ControllerReadBudget`` puts the request off.
  func state(of controller: WorkloadReference) throws(Query) -> ControllerState? {
    try require(answers.controllers[controller], .controller(controller))
  }

  /// Nil also if the Deployment is gone.
  func rollout(of deployment: WorkloadReference) throws(Query) -> Rollout? {
    try require(answers.rollouts[deployment], .rollout(deployment))
  }

  /// What the scheduler or, once the Pod has a node, Kubernetes has last said against starting it.
  func warning(about pod: ManagedPod) throws(Query) -> String? {
    // The sidecar's own probe fails whenever it waits.
    let own = ["CannotStart", "HolderNeverEnds", "Requeued", "LockGivenUp", "PermitGivenUp"]
    let onNode = (own + ["FailedScheduling", "Unhealthy"])
      .map { "reason!=\($0)" }.joined(separator: ",")
    return try warning(
      about: pod.reference, filter: pod.node == nil ? "reason=FailedScheduling" : onNode)
  }

  /// The message of the last Warning Event about an object that matches a field selector, if any.
  ///
  /// - Parameter since: Earlier Events are left out. In Unix milliseconds.
  func warning(about object: ObjectReference, filter: String, since: Int = 0) throws(Query)
    -> String?
  {
    try require(answers.warnings[object], .warning(object, filter: filter, since: since))
  }

  /// How many Pods of this key a Deployment or a StatefulSet wants.
  func replicas(of workload: WorkloadReference) throws(Query) -> Int? {
    try require(answers.replicas[workload], .replicas(workload))
  }

  /// Whether any replica has lately refused a Pod that still wants the key.
  func wasRefused() throws(Query) -> Bool? { try require(answers.wasRefused, .wasRefused) }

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
    guard let issuer, let record = try record(allowsCached: true) else { return false }
    return record.holders.contains { $0.podUID != nil && $0.issuer != issuer }
  }

  private func require<Answer>(_ answer: Answer??, _ query: Query) throws(Query) -> Answer? {
    guard let answer else { throw query }
    return answer
  }
}
