package import Coordination
import Core
package import JSON
package import Kubernetes
package import PodContract

/// A Job or a Pod with a hook's queue label, until it ends.
///
/// The queue is stored nowhere but in these objects. docs/concepts/queue.md describes it.
package struct QueueEntry: Sendable, Equatable {
  /// What keeps an entry from running, apart from this hook's queue.
  package enum Obstacle: Sendable {
    /// A hook that comes first, a scheduling gate of another controller, or unguarded Pods.
    case earlierQueue
    /// A hook that comes after this one.
    case laterQueue
  }

  /// A Job or a Pod.
  package let kind: BuiltInKind
  package let reference: ObjectReference
  package private(set) var key: NamespacedKey
  /// False for a Pod that was admitted with a key of its own namespace, which it then keeps.
  private let mayShare: Bool
  /// Whether this hook keeps it suspended or gated.
  package let isWaiting: Bool
  package let obstacle: Obstacle?
  package let times: QueueTimes
  /// The latest ``QueueTimes/idleSince`` of all its hooks.
  package let idleSince: Int?
  /// In seconds, and nil if it is never overtaken. Of several hooks' annotations, the longest applies.
  package let startTimeout: Int?
  /// Whether another hook has admitted it since this one last did, so that it keeps that hook's key.
  package var hasOtherKey: Bool { idleSince ?? 0 > times.idleSince ?? 0 }
  /// Whether it waits, or has given way without being suspended.
  package var needsTurn: Bool { isWaiting || times.isRequeued }
  /// The number of permits that an administrator has set for its key.
  package private(set) var limit: Int?
  /// The number of permits according to its annotation, or 1 for a lock.
  private let requestedLength: Int
  /// What a Job has beyond a Pod.
  package let job: QueuedJob?
  /// The UID of a Pod's Job.
  package let ownerUID: String?
  /// Whether it counts towards the size of its namespace's queue. A Job counts for all its Pods.
  var isCounted: Bool { isWaiting && ownerUID == nil }
  /// The ID under which a Pod's sidecar joins the store's wait queue.
  package let waiterID: String?
  /// Its `resourceVersion`.
  package let version: String
  /// A Job gets it from ``priorityClass``.
  var priority: Int
  let priorityClass: String?
  /// Its `creationTimestamp`. Text order is time order.
  let createdAt: String
  /// When the webhook queued it, in Unix milliseconds.
  package let queuedAt: Int
  /// The resource version with which it was created, or a lower bound for that.
  var arrival = 0
  /// The other scheduling gates of a Pod, or the labels of the other hooks that keep a Job suspended.
  private let otherQueues: [String]

  /// Each installation of a hook adds at most one gate. Further ones count as another controller's.
  private static let maximumHooks = 16

  /// Returns nil if the object has ended, is being deleted, or is not guarded by this hook.
  ///
  /// Admission does not see every version of an object, so nothing in it is trusted. A length that
  /// admission would refuse counts as 1: the entry gets its turn, and its Pods are refused with the reason.
  ///
  /// - Parameter maximumLength: The most permits that a key can have, or 1 for a lock.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init?(
    _ object: JSONNode, kind: BuiltInKind, of identity: HookIdentity,
    maximumLength: Int = PermitTerms.lengthRange.upperBound
  ) throws(JSONError) {
    let pod = kind == .job ? try object.field("spec", "template") : object
    let annotations = try pod?.field("metadata", "annotations")
    guard let metadata = try object.field("metadata"),
      try metadata.field("deletionTimestamp")?.string == nil,
      try !Self.hasEnded(object.field("status")),
      try annotations?.field(identity.guardAnnotation)?.string == "true",
      let key = try annotations?.field(identity.keyAnnotation)?.string,
      NamespacedKey.isValid(key: key)
    else { return nil }
    func text(_ name: String) throws(JSONError) -> String { try metadata.field(name)?.string ?? "" }
    self.kind = kind
    reference = ObjectReference(
      namespace: try text("namespace"), name: try text("name"), uid: try text("uid"))
    self.key = NamespacedKey(namespace: reference.namespace, key: key)
    version = try text("resourceVersion")
    createdAt = try text("creationTimestamp")
    let time = try metadata.field("annotations", identity.queuedAtAnnotation)?.string
    queuedAt = max(time.flatMap { Int($0) } ?? 0, 0)
    priority = try pod?.field("spec", "priority")?.integer ?? 0
    priorityClass = try pod?.field("spec", "priorityClassName")?.string
    var permits = try annotations?.field(identity.lengthAnnotation)?.string.flatMap { Int($0) } ?? 1
    ownerUID = kind == .pod ? try KubernetesPod.jobUID(in: metadata) : nil

    let queues: [String]
    if kind == .job {
      mayShare = true
      queues = try Self.queues(ofJob: object)
      waiterID = nil
      job = try QueuedJob(object, isQueued: !queues.isEmpty, of: identity)
    } else {
      queues = (try object.field("spec", "schedulingGates")?.elements ?? []).compactMap {
        (try? $0.field("name"))?.string
      }
      let arguments = try KubernetesPod(object).arguments(ofContainer: identity.containerName)
      let settings = SidecarSettings(containerArguments: arguments ?? [])
      mayShare = settings?.key != self.key
      // Unlike the annotation, this cannot have changed since the admission.
      if case .permit(let terms) = settings?.terms { permits = terms.length }
      waiterID = try metadata.field("labels", identity.lockIDLabel)?.string
      job = nil
    }
    requestedLength = (1...maximumLength).contains(permits) ? permits : 1
    isWaiting = queues.contains(identity.queueLabel)
    let others = queues.filter { $0 != identity.queueLabel }
    let marks = try metadata.field("annotations")
    times = try QueueTimes(marks, queue: identity.queueLabel)
    let labels = try metadata.field("labels")?.members.map(\.key) ?? []
    var hooks: [(label: String, times: QueueTimes, timeout: Int?)] = []
    for label in labels.filter(HookIdentity.isQueueLabel).prefix(Self.maximumHooks) {
      let name = HookIdentity.name("start-timeout", besideQueueLabel: label)
      let timeout = try annotations?.field(name)?.string.flatMap { Int($0) }
      hooks.append((label, try QueueTimes(marks, queue: label), timeout))
    }
    idleSince = hooks.compactMap(\.times.idleSince).max()
    let timeouts = hooks.compactMap(\.timeout).filter(StartTimeout.range.contains)
    startTimeout = timeouts.contains(0) ? nil : timeouts.max() ?? StartTimeout.defaultSeconds
    let requeued = hooks.filter { $0.times.isRequeued && $0.label != identity.queueLabel }
    let condition = try metadata.field("labels", identity.conditionLabel)?.string
    obstacle =
      condition == PodCondition.deferred.rawValue || others.count > Self.maximumHooks
      ? .earlierQueue : Self.obstacle(others + requeued.map(\.label), identity)
    otherQueues = obstacle == .laterQueue ? others : []
  }

  /// Gives it the key and the length that an administrator has set.
  mutating func apply(_ limits: KeyLimits) {
    if mayShare { key = limits.resolve(key.key, in: reference.namespace) }
    limit = limits.lengths[key]
  }

  /// The labels of the hooks that keep a Job suspended.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package static func queues(ofJob job: JSONNode) throws(JSONError) -> [String] {
    guard try job.field("spec", "suspend")?.bool == true, try !isManagedByKueue(job)
    else { return [] }
    return (try job.field("metadata", "labels")?.members ?? [])
      .filter {
        HookIdentity.isQueueLabel($0.key) && $0.value.string == QueueState.waiting.rawValue
      }
      .map(\.key)
  }

  /// Whether a Job has Kueue's label.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package static func isManagedByKueue(_ job: JSONNode) throws(JSONError) -> Bool {
    try job.field("metadata", "labels", "kueue.x-k8s.io/queue-name") != nil
  }

  /// The number of permits of its key, or 1 for a lock.
  package var length: Int { limit ?? requestedLength }
  /// How many permits it takes together.
  package var size: Int { requestedSize <= length ? requestedSize : 1 }
  /// How many Pods it would like to start together. It is 0 for a Job that its owner has paused.
  package var requestedSize: Int { job?.size ?? 1 }

  /// Describes the entry for messages and status pages.
  package var holder: Holder {
    var holder = Holder(
      pod: kind == .job ? "job/\(reference.name)" : reference.name, podUID: reference.uid,
      since: queuedAt / 1000)
    holder.setNamespace(reference.namespace, for: key)
    return holder
  }

  /// Whether it goes before `other`: by priority and then by submission, or else by when they gave way.
  func isAhead(of other: QueueEntry) -> Bool {
    func rank(_ entry: QueueEntry) -> (Int, Int, String, Int, Int, String) {
      (
        entry.times.isRequeued ? entry.times.requeuedAt ?? 0 : -1, ~entry.priority,
        entry.createdAt, entry.arrival, entry.queuedAt, entry.reference.name
      )
    }
    return rank(self) < rank(other)
  }

  /// The merge patch that stores new times. With a state, it also resumes, ungates, labels or suspends the
  /// entry. It fails if the object has changed.
  package func patch(to state: QueueState?, _ new: QueueTimes, of identity: HookIdentity)
    -> JSONValue
  {
    func text(_ time: Int?) -> JSONValue { time.map { .string(String($0)) } ?? .null }
    var patch: JSONValue = ["metadata": ["resourceVersion": .string(version)]]
    if new != times {
      patch["metadata"]?["annotations"] = [
        identity.idleSinceAnnotation: text(new.idleSince),
        HookIdentity.requeuedAtAnnotation: text(new.requeuedAt),
      ]
    }
    guard let state else { return patch }
    patch["metadata"]?["labels"] = [identity.queueLabel: .string(state.rawValue)]
    if kind == .pod {
      patch["spec"] = ["schedulingGates": .array(otherQueues.map { ["name": .string($0)] })]
    } else if state == .waiting || state == .admitted && otherQueues.isEmpty {
      patch["spec"] = ["suspend": .bool(state == .waiting)]
    }
    return patch
  }

  private static func hasEnded(_ status: JSONNode?) throws(JSONError) -> Bool {
    if ["Succeeded", "Failed"].contains(try status?.field("phase")?.string) { return true }
    let ends = ["Complete", "Failed", "FailureTarget", "SuccessCriteriaMet"]
    for condition in try status?.field("conditions")?.elements ?? []
    where try condition.field("status")?.string == "True" {
      if ends.contains(try condition.field("type")?.string ?? "") { return true }
    }
    return false
  }

  /// All entries pass the hooks in one order, so that no two can each reserve what the other waits
  /// for. The lock comes first, as it does in a Pod.
  private static func obstacle(_ otherQueues: [String], _ identity: HookIdentity) -> Obstacle? {
    if otherQueues.contains(where: { $0 > identity.queueLabel || !HookIdentity.isQueueLabel($0) }) {
      return .earlierQueue
    }
    return otherQueues.isEmpty ? nil : .laterQueue
  }
}
