import JSON
import PodContract

/// A Job as the API server stores it, and what has really happened to it. Times are in seconds.
final class ModelJob {
  /// What keeps a Job from starting.
  enum Defect: CaseIterable {
    case noServiceAccount
    case unschedulable
    /// It names a scheduler that does not exist.
    case noScheduler
    /// It names a node that does not exist.
    case noKubelet
    case noVolume
    case wrongImage
    /// An admission policy refuses every update of it and its Pods.
    case immutable
    case paused
    /// It can be scheduled once the late node has come.
    case needsNode
  }

  let name: String
  var namespace = "team"
  var parallelism = 1
  var completions = 1
  var isIndexed = false
  var priorityClass: String?
  var defect: Defect?
  var hasOldSidecar = false
  /// How long each of its Pods works.
  var seconds = 3.0
  /// How long a kubelet takes to start its sidecar.
  var startSeconds = 1.0
  /// Its annotation `length`, if that is not the cluster's.
  var length: Int?
  var otherLabels: [String: String] = [:]

  var version = 0
  var state = "waiting"
  var isSuspended = true
  var queuedAt = 0
  /// What the Job controller has last reported, if anything.
  var isActive: Bool?
  var hasStartTime = false
  var succeeded = 0
  var failed = 0
  var isComplete: Bool { succeeded >= completions }

  /// The values of `suspend` that the Job controller has yet to see, and when it will.
  var unseen: [(at: Double, isSuspended: Bool)] = []
  var isSeenAsSuspended = true
  var backoffUntil = 0.0
  /// When the Job controller tries again after a refused Pod, unless the Job changes.
  var retryAt = 0.0
  var submittedAt = 0.0
  var resumptions = 0
  /// How many of its Pods have done their work.
  var finished = 0
  /// When its application last ran.
  var ranAt: Double?

  init(_ name: String, _ edit: (ModelJob) -> Void = { _ in }) {
    self.name = name
    edit(self)
  }

  /// An Indexed Job whose Pods work only while all of them run.
  static func indexed(_ name: String, pods: Int, seconds: Double = 3) -> ModelJob {
    ModelJob(name) {
      $0.isIndexed = true
      $0.parallelism = pods
      $0.completions = pods
      $0.seconds = seconds
    }
  }

  func json(_ identity: HookIdentity, annotations: JSONValue) -> JSONValue {
    var labels: JSONValue = [identity.queueLabel: .string(state)]
    for (name, value) in otherLabels { labels[name] = .string(value) }
    var status: JSONValue = ["succeeded": .integer(succeeded), "failed": .integer(failed)]
    var conditions: [JSONValue] = isComplete ? [["type": "Complete", "status": "True"]] : []
    if let isActive {
      conditions.append(["type": "Suspended", "status": isActive ? "False" : "True"])
    }
    status["startTime"] = hasStartTime ? "2026-11-21T09:00:00Z" : nil
    status["conditions"] = .array(conditions)
    var template: JSONValue = ["metadata": ["annotations": annotations]]
    template["spec"] = priorityClass.map { ["priorityClassName": .string($0)] }
    return [
      "metadata": [
        "name": .string(name), "uid": .string(name), "namespace": .string(namespace),
        "resourceVersion": .string(String(version)), "labels": labels,
        "annotations": [identity.queuedAtAnnotation: .string(String(queuedAt))],
      ],
      "spec": [
        "suspend": .bool(isSuspended), "template": template, "completions": .integer(completions),
        "parallelism": .integer(defect == .paused ? 0 : parallelism),
        "completionMode": isIndexed ? "Indexed" : "NonIndexed",
      ],
      "status": status,
    ]
  }
}

extension JSONValue {
  fileprivate static func integer(_ value: Int) -> JSONValue { .number(String(value)) }
}
