package import JSON
package import PodContract

/// What the queue needs of a Job's spec and status.
package struct QueuedJob: Sendable, Equatable {
  /// It is 0 while its owner has paused it.
  package let parallelism: Int
  package let completions: Int?
  /// How many of ``completions`` need no further Pod.
  package let finishedCount: Int
  package let activeCount: Int
  private let isIndexed: Bool
  package let isSuspended: Bool
  /// Whether the Job controller has acted on the last change of `suspend`.
  package let isAcknowledged: Bool
  /// Kubernetes 1.34 keeps this while the Job is suspended, and checks the deadline against it once more
  /// when the Job is resumed.
  package let hasStartTime: Bool
  /// Whether its label is ``QueueState/started``.
  package let isStarted: Bool
  package let hasFailedPods: Bool
  /// How many more of its Pods may fail. `Int.max` if policies decide that.
  package let retriesLeft: Int
  /// Kueue can add its label after this hook has queued a Job, and then decides when that runs.
  package let isManagedByKueue: Bool
  /// False if its Pods name their node or are standbys.
  package let hasGatedPods: Bool

  /// Whether its label or its status shows that an application has run.
  package var hasRun: Bool { isStarted || finishedCount > 0 }
  /// The Pods of an Indexed Job may need each other, so they start together if they can.
  var size: Int { min(parallelism, isIndexed ? max(completions ?? 1, 1) : 1) }

  /// - Parameter isQueued: Whether a hook keeps it suspended.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init(_ job: JSONNode, isQueued: Bool, of identity: HookIdentity) throws(JSONError) {
    func count(_ section: String, _ name: String) throws(JSONError) -> Int? {
      try job.field(section, name)?.integer.map { min(max($0, 0), Int(Int32.max)) }
    }
    isManagedByKueue = try QueueEntry.isManagedByKueue(job)
    isSuspended = try job.field("spec", "suspend")?.bool == true
    parallelism = isSuspended && !isQueued ? 0 : try count("spec", "parallelism") ?? 1
    completions = try count("spec", "completions")
    let failedIndexes = try job.field("status", "failedIndexes")?.string ?? ""
    finishedCount = (try count("status", "succeeded") ?? 0) + Self.count(ofIndexes: failedIndexes)
    activeCount = try count("status", "active") ?? 0
    isIndexed = try job.field("spec", "completionMode")?.string == "Indexed"
    let failedCount = try count("status", "failed") ?? 0
    hasFailedPods = failedCount > 0
    let hasPolicy = try job.field("spec", "podFailurePolicy") != nil
    retriesLeft = hasPolicy ? .max : max((try count("spec", "backoffLimit") ?? 6) - failedCount, 0)
    let state = try job.field("metadata", "labels", identity.queueLabel)?.string
    isStarted = state == QueueState.started.rawValue
    hasStartTime = try job.field("status", "startTime")?.string != nil
    var isActive = hasStartTime
    for condition in try job.field("status", "conditions")?.elements ?? []
    where try condition.field("type")?.string == "Suspended" {
      isActive = try condition.field("status")?.string != "True"
    }
    isAcknowledged = isActive != isSuspended
    let pod = try job.field("spec", "template")
    let standby = try pod?.field("metadata", "annotations", identity.standbyAnnotation)?.string
    hasGatedPods = try pod?.field("spec", "nodeName")?.string ?? "" == "" && standby != "ready"
  }

  /// How many more Pods must succeed. Without ``completions``, the first success ends the creation of Pods.
  ///
  /// - Parameter succeededCount: How many of its Pods show a success. The status counts a Pod a second later.
  package func remainingCount(succeededCount: Int = 0) -> Int {
    let finished = max(finishedCount, succeededCount)
    return completions.map { $0 - finished } ?? (finished > 0 ? 0 : parallelism)
  }

  /// Counts the members of a list such as `1,3-5`.
  private static func count(ofIndexes list: String) -> Int {
    list.split(separator: ",").reduce(0) { sum, range in
      let bounds = range.split(separator: "-").compactMap { UInt32($0).map(Int.init) }
      return sum + max((bounds.last ?? 0) - (bounds.first ?? 1) + 1, 0)
    }
  }
}
