import HookStatus
package import JSON
package import Kubernetes
package import PodContract
package import PodInjection

/// What the leader keeps about a workload that wants guarded Pods. Its size is bounded, whatever the object's.
package struct GuardedWorkload: Sendable, Equatable {
  /// A Deployment, or one of ``BuiltInKind/podOwners``.
  package let kind: BuiltInKind
  package let reference: ObjectReference
  /// The key in its own namespace. The name is empty if admission would refuse it.
  package private(set) var key: NamespacedKey
  /// Nil if admission would refuse the annotations of its Pods.
  package let policy: PodAnnotations.Policy?
  /// How many Pods it wants now; at least 1.
  package private(set) var replicas: Int
  /// How many Pods its status shows.
  package private(set) var podCount: Int
  /// How many of its Pods have been Ready for `minReadySeconds`.
  package private(set) var availableCount: Int
  /// Whether it is a Job with a failed Pod, after which it pauses by itself.
  package let hasFailedPods: Bool
  /// The Deployment of a ReplicaSet.
  package let owner: WorkloadReference?
  /// The current revision has the highest number, also after an undo
  /// (https://kubernetes.io/docs/concepts/workloads/controllers/deployment/).
  package let revision: Int?
  /// The ``revision`` under which a ReplicaSet was last available with the key. Nil if it never was.
  package var availableRevision: Int?
  /// Whether an undo has made a ReplicaSet the current one again.
  package let isRestored: Bool
  /// Whether it is a Deployment whose controller waits for new Pods to be Ready before it ends the old ones.
  package let isRolling: Bool
  /// Whether it has Pods of an earlier template.
  package let hasOldPods: Bool
  /// How many new Pods of a Deployment must be available before Kubernetes ends the last old one.
  package private(set) var requiredCount = 0
  /// Whether its Pods are Ready without the key.
  package let hasStandbys: Bool
  /// Whether it is a Deployment that has made no progress for `progressDeadlineSeconds`.
  package let isPastDeadline: Bool
  /// Whether its controller has seen the last change of its spec.
  package let isObserved: Bool
  /// Whether its template's Pods need the key only to start.
  package let isInitOnly: Bool
  /// Whether it is a StatefulSet that creates a Pod only once those before it are Ready.
  private let isOrdered: Bool
  /// Set if it is a StatefulSet with a key for each Pod.
  private var memberCounts: MemberCounts?
  /// Set if it stands for one Pod of such a StatefulSet. See ``members``.
  package private(set) var member: Member?

  package var workload: WorkloadReference { WorkloadReference(kind, reference) }
  /// Names one try of a ReplicaSet. An undo gives it a new revision number.
  package var revisionID: String { "\(reference.uid)/\(revision ?? 0)" }

  /// Whether a ReplicaSet has been available in its present try.
  package var wasAvailable: Bool { availableRevision != nil && availableRevision == revision }

  /// Whether a ReplicaSet is known to work: it has been available in its present try, or was the last to be.
  ///
  /// - Parameter workloads: Includes the other ReplicaSets of its Deployment.
  package func isProven(among workloads: [GuardedWorkload]) -> Bool {
    guard let availableRevision else { return false }
    return wasAvailable
      || !workloads.contains { $0.owner == owner && $0.availableRevision ?? 0 > availableRevision }
  }

  /// Returns nil if the workload has not opted in, wants no Pod, or is being deleted.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init?(
    _ object: JSONNode, kind: BuiltInKind, of identity: HookIdentity, by rules: PodAnnotations.Rules
  ) throws(JSONError) {
    guard let annotations = try object.field("spec", "template", "metadata", "annotations"),
      let name = identity.guardedKey(in: annotations),
      let metadata = try object.field("metadata"), try metadata.field("deletionTimestamp") == nil
    else { return nil }
    func text(_ name: String) throws(JSONError) -> String { try metadata.field(name)?.string ?? "" }
    func count(_ name: String) throws(JSONError) -> Int {
      try object.field("status", name)?.integer ?? 0
    }
    switch kind {
    case .daemonSet:
      replicas = try count("desiredNumberScheduled")
      podCount = try count("currentNumberScheduled")
    case .job:
      replicas = try Self.demand(ofJob: object, identity)
      podCount = try count("active")
    default:
      replicas = try object.field("spec", "replicas")?.integer ?? 1
      podCount = try count("replicas")
    }
    guard replicas > 0 else { return nil }
    self.kind = kind
    reference = ObjectReference(
      namespace: try text("namespace"), name: try text("name"), uid: try text("uid"))
    key = NamespacedKey(namespace: reference.namespace, key: name)
    let isPerPod = kind == .statefulSet && KeyTemplate(name).isPerPod
    memberCounts = isPerPod ? try MemberCounts(object) : nil
    let valid = try? PodAnnotations(
      reading: annotations, in: key.namespace, of: identity, by: rules,
      member: isPerPod ? reference.name + "-0" : nil)
    isInitOnly = InitOnlyGuard.applies(toWorkload: object, of: identity)
    let pod = try object.field("spec", "template").flatMap { try? PodManifest($0) }
    policy = pod.flatMap { try? valid?.applied(to: $0) }?.policy
    let management = try object.field("spec", "podManagementPolicy")?.string
    isOrdered = kind == .statefulSet && management != "Parallel"
    availableCount = try count("availableReplicas")
    hasFailedPods = try count("failed") > 0
    owner = try WorkloadReference(ownerIn: metadata)
    revision = try Self.revision(in: metadata)
    availableRevision = try metadata.field("labels", HookIdentity.availableRevisionLabel)?.string
      .flatMap { Int($0) }
    isRestored =
      try metadata.field("annotations", "deployment.kubernetes.io/revision-history") != nil
    isObserved =
      try object.field("status", "observedGeneration")?.integer
      == metadata.field("generation")?.integer
    let isPaused = try object.field("spec", "paused")?.bool == true
    hasOldPods = try podCount > count("updatedReplicas")
    isRolling = try object.field("spec", "strategy", "type")?.string == "RollingUpdate" && !isPaused
    hasStandbys = valid?.standby == .ready
    isPastDeadline =
      try object.field("status", "conditions")?.containsElement {
        (try? $0.field("reason"))?.isString("ProgressDeadlineExceeded") == true
      } == true
    guard kind == .deployment, let spec = try object.field("spec") else { return }
    let check = RolloutCheck(kind: .deployment, spec: spec, capacity: replicas)
    requiredCount = replicas - min(max(check.unavailableCount, 0), replicas)
  }

  /// For a StatefulSet with a key for each Pod, a workload of one replica for each key. Otherwise nil.
  package var members: [GuardedWorkload]? {
    guard let memberCounts else { return nil }
    let template = KeyTemplate(key.key)
    return memberCounts.members(of: reference.name, isOrdered: isOrdered).map { member in
      var part = self
      part.memberCounts = nil
      part.member = member
      part.key = NamespacedKey(untrusted: template.key(ofPod: member.name), in: key.namespace)
      part.replicas = 1
      part.podCount = member.isCounted ? 1 : 0
      part.availableCount = min(availableCount, part.podCount)
      return part
    }
  }

  /// Reads ``revision`` from the `metadata` of a Deployment or a ReplicaSet.
  package static func revision(in metadata: JSONNode?) throws(JSONError) -> Int? {
    try metadata?.field("annotations", "deployment.kubernetes.io/revision")?.string.flatMap {
      Int($0)
    }
  }

  /// Whether its status shows that its controller would create a Pod now.
  package var lacksPod: Bool {
    kind != .deployment && podCount < replicas && (!isOrdered || availableCount >= podCount)
  }

  /// Whether its controller would create a Pod now.
  ///
  /// - Parameter pods: Those of its key.
  package func isMissingPods(beside pods: [ManagedPod]) -> Bool {
    guard kind != .deployment, podCount < replicas else { return false }
    if let member { return member.isDue && !pods.contains { $0.reference.name == member.name } }
    guard isOrdered else { return true }
    let own = pods.filter { $0.controller == workload }
    let readiness = Dictionary(own.map { ($0.reference.name, $0.isReady) }) { $1 }
    let next = (0...own.count).map { "\(reference.name)-\($0)" }.first { readiness[$0] != true }
    return next.map { readiness[$0] == nil } ?? true
  }

  /// How many Pods a Job would run at once now.
  private static func demand(ofJob job: JSONNode, _ identity: HookIdentity) throws(JSONError) -> Int
  {
    // Each condition of a Job means that it is suspended, ending or over.
    for condition in try job.field("status", "conditions")?.elements ?? []
    where try condition.field("status")?.string == "True" {
      return 0
    }
    let queued = try QueuedJob(job, isQueued: false, of: identity)
    return min(queued.parallelism, queued.remainingCount())
  }
}
