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
    /// Its sidecars cannot reach the store.
    case cutOff

    /// Those that only a try can show.
    static let hidden: [Defect] = [
      .noServiceAccount, .unschedulable, .noScheduler, .noKubelet, .noVolume, .wrongImage,
    ]
    /// Whether Kubernetes writes a Warning Event about it.
    var isReported: Bool {
      [.noServiceAccount, .unschedulable, .noVolume, .wrongImage].contains(self)
    }
  }

  /// What its Pod needs before it gets a node.
  enum Placement {
    case anyNode
    /// One of the cluster's GPUs.
    case gpu
    /// A node that an autoscaler adds for a Pod that has been pending for long enough.
    case newNode
    /// The node of an unguarded Pod, which it preempts.
    case preemption
  }

  let name: String
  var namespace = "team"
  var parallelism = 1
  var completions = 1
  var isIndexed = false
  var priorityClass: String?
  var defect: Defect?
  /// Whether a policy has come that refuses its updates, whatever its defect.
  var refusesUpdates = false
  var placement = Placement.anyNode
  /// How long each of its Pods works.
  var seconds = 3.0
  /// How long a kubelet takes to start its sidecar.
  var startSeconds = 1.0
  /// How many runs of its application end with an error.
  var crashes = 0
  /// Whether its `restartPolicy` is `OnFailure`.
  var restartsInPlace = false
  var deadline: Double?
  /// Its annotation `start-timeout`.
  var startTimeout: Int?
  /// Its annotation `length`, if that is not the cluster's.
  var length: Int?
  /// The hooks that guard it. By default, all of the cluster's do.
  var hooks: [ModelHook] = []

  var metadata = ModelMetadata()
  var isSuspended = true
  /// What the Job controller has last reported, if anything.
  var isActive: Bool?
  var startTime: Double?
  var succeeded = 0
  var failed = 0
  var hasExpired = false
  var isComplete: Bool { succeeded >= completions }
  var hasEnded: Bool { isComplete || hasExpired }
  var state: String? { hooks.first.flatMap { metadata.labels[$0.identity.queueLabel] } }

  /// The values of `suspend` that the Job controller has yet to see, and when it will.
  var unseen: [(at: Double, isSuspended: Bool)] = []
  var isSeenAsSuspended = true
  /// When the Job controller next tries to create a Pod.
  var retryAt = 0.0
  /// Its last Event `FailedCreate`, which outlasts its cause. The time is in Unix milliseconds.
  var failedCreate: (message: String, at: Int)?
  var backoffUntil = 0.0
  var submittedAt = 0.0
  var resumptions = 0
  /// How many of its Pods have done their work, and how many runs have crashed.
  var finished = 0
  var crashed = 0
  /// When its application last ran.
  var ranAt: Double?

  var timeout: Double { startTimeout == 0 ? .infinity : Double(startTimeout ?? 300) }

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

  /// - Parameter annotations: Those of its Pod template.
  func json(annotations: JSONValue) -> JSONValue {
    var status: JSONValue = ["succeeded": .integer(succeeded), "failed": .integer(failed)]
    var conditions: [JSONValue] = []
    if hasEnded { conditions = [["type": isComplete ? "Complete" : "Failed", "status": "True"]] }
    if let isActive {
      conditions.append(["type": "Suspended", "status": isActive ? "False" : "True"])
    }
    status["startTime"] = startTime == nil ? nil : "2026-11-21T09:00:00Z"
    status["conditions"] = .array(conditions)
    var template: JSONValue = ["metadata": ["annotations": annotations]]
    template["spec"] = priorityClass.map { ["priorityClassName": .string($0)] }
    return [
      "metadata": metadata.json(name: name, namespace: namespace),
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
