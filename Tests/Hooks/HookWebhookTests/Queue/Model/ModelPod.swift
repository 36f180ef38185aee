import Coordination
import Core
import JSON
import PodContract

/// A guarded Pod, and the state of its sidecars and application. Times are in seconds.
final class ModelPod {
  enum Phase: Comparable {
    case gated
    case unscheduled
    /// Bound to a node, whose kubelet has not seen it yet.
    case bound
    /// On its node, where the sidecars have not started yet.
    case creating
    case waiting
    /// The sidecars have acquired, but have not published their grants yet.
    case acquired
    case holding
    /// The application has exited for good, and the sidecars are about to release.
    case exited
    case ended
  }

  /// What one hook's sidecar knows.
  struct Sidecar {
    var token: Token?
    var arrival: UInt64?
    /// The condition label, and from when the kubelet shows it.
    var condition: (value: String, shownAt: Double)?
    var barredUntil = 0.0
  }

  let name: String
  let job: ModelJob?
  let wasGated: Bool
  var hooks: [ModelHook]
  var phase: Phase
  var since = 0.0
  var metadata = ModelMetadata()
  var gates: [String] = []
  /// How long its application has yet to work. A Deployment's works forever.
  var work: Double
  /// The defect of a Pod without a Job.
  var ownDefect: ModelJob.Defect?
  var startTimeout: Int?
  /// The kind and the name of a controller that is no Job.
  var owner: (kind: String, name: String)?
  /// By the name of the hook.
  var sidecars: [String: Sidecar] = [:]
  /// Whether the kubelet has reported that it cannot pull the image.
  var hasPullError = false
  var hasFailed = false
  /// While the kubelet backs off after a crash, when it restarts the application.
  var restartAt: Double?
  /// When the application last ended, in Unix milliseconds.
  var finishedAt: Int?
  var hasGivenWay = false
  /// Whether the application has started since the container did.
  var isRunning = false

  var namespace: String { job?.namespace ?? "team" }
  var defect: ModelJob.Defect? { job == nil ? ownDefect : job?.defect }

  subscript(hook: ModelHook) -> Sidecar {
    get { sidecars[hook.identity.hookName] ?? Sidecar() }
    set { sidecars[hook.identity.hookName] = newValue }
  }

  init(_ name: String, of job: ModelJob? = nil, phase: Phase = .gated, seconds: Double = 3) {
    self.name = name
    self.job = job
    self.phase = phase
    wasGated = phase == .gated
    hooks = job?.hooks ?? []
    work = job?.seconds ?? seconds
    startTimeout = job?.startTimeout
  }

  func json(annotations: JSONValue) -> JSONValue {
    var metadata = metadata.json(name: name, namespace: namespace, adding: annotations)
    metadata["ownerReferences"] = (job.map { ("Job", $0.name) } ?? owner).map {
      [["kind": .string($0), "name": .string($1), "uid": .string($1), "controller": true]]
    }
    let sidecars: [JSONValue] = hooks.map { hook in
      let arguments = ["sidecar", ModelCluster.key.description, "t", "--withdrawable", "true"]
      let length = hook.identity.isLock ? [] : ["--length", String(job?.length ?? hook.limit)]
      return [
        "name": .string(hook.identity.containerName),
        "args": .array((arguments + length).map { .string($0) }),
      ]
    }
    let command = hooks.flatMap { [$0.identity.supervisorPath, "run", "--"] }.map(JSONValue.string)
    let policy = work.isInfinite ? "Always" : job?.restartsInPlace == true ? "OnFailure" : "Never"
    var spec: JSONValue = [
      "restartPolicy": .string(policy), "initContainers": .array(sidecars),
      "containers": [["name": "app", "command": .array(command)]],
      "schedulingGates": .array(gates.map { ["name": .string($0)] }),
      "schedulerName": defect == .noScheduler ? "missing" : "default-scheduler",
    ]
    if phase >= .bound { spec["nodeName"] = defect == .noKubelet ? "missing" : "node" }
    return ["metadata": metadata, "spec": spec, "status": status]
  }

  private var status: JSONValue {
    guard phase >= .creating else {
      let isRefused = phase == .unscheduled && defect != .noScheduler
      return ["conditions": isRefused ? [["type": "PodScheduled", "reason": "Unschedulable"]] : []]
    }
    let report: WatchedPods.Report =
      phase == .creating ? .unstarted : phase == .ended ? .terminated(0) : .running
    let sidecars = hooks.map { hook in
      var status = report.status(hook.identity.containerName)
      status["ready"] = .bool(phase == .holding || phase == .exited)
      return status
    }
    guard phase > .creating else { return ["initContainerStatuses": .array(sidecars)] }
    return [
      "phase": phase < .ended ? "Running" : hasFailed ? "Failed" : "Succeeded",
      "conditions": [["type": "Initialized", "status": "True"]],
      "initContainerStatuses": .array(sidecars), "containerStatuses": [applicationStatus],
    ]
  }

  /// The supervisor's container runs while the Pod waits, too.
  private var applicationStatus: JSONValue {
    if defect == .wrongImage, finishedAt == nil {
      let reason = hasPullError ? "ErrImagePull" : "PodInitializing"
      return ["name": "app", "state": ["waiting": ["reason": .string(reason)]]]
    }
    var status = (restartAt == nil ? WatchedPods.Report.running : .crashing).status("app")
    guard let finishedAt else { return status }
    let time = RFC3339Timestamp.text(unixMilliseconds: finishedAt).dropLast(5) + "Z"
    status[phase >= .exited ? "state" : "lastState"] = [
      "terminated": [
        "exitCode": hasFailed || phase < .exited ? 1 : 0, "finishedAt": .string(String(time)),
      ]
    ]
    return status
  }
}
