import Coordination
import JSON
import PodContract

/// A guarded Pod, and the state of its sidecar and application. Times are in seconds.
final class ModelPod {
  enum Phase: Comparable {
    case gated
    case unscheduled
    /// Bound to a node, whose kubelet has not seen it yet.
    case bound
    /// On its node, where the sidecar has not started yet.
    case creating
    case waiting
    /// The sidecar has acquired, but has not published its grant yet.
    case acquired
    case holding
    /// The application has exited, and the sidecar is about to release.
    case exited
    case succeeded
  }

  let name: String
  let job: ModelJob?
  var phase: Phase
  var since = 0.0
  /// Whether it has the queue's label. Otherwise it waits on its node.
  var isQueued = true
  /// How long its application has yet to work. A Deployment's works forever.
  var work: Double
  var defect: ModelJob.Defect?
  var controllingPod: String?
  var version = 0
  var queuedAt = 0
  var condition: String?
  /// When the kubelet shows the sidecar the label `withdrawn`.
  var conditionShownAt = Double.infinity
  var barredUntil = 0.0
  var isFailing = false
  var hasGivenWay = false
  var token: Token?
  var arrival: UInt64?

  var namespace: String { job?.namespace ?? "team" }
  var isRunning: Bool { phase == .holding && defect != .wrongImage }

  init(_ name: String, of job: ModelJob? = nil, phase: Phase = .gated, seconds: Double = 3) {
    self.name = name
    self.job = job
    self.phase = phase
    work = job?.seconds ?? seconds
    defect = job?.defect
  }

  func json(_ identity: HookIdentity, annotations: JSONValue, arguments: [String]) -> JSONValue {
    var labels: JSONValue = [identity.lockIDLabel: .string(name)]
    labels[identity.queueLabel] = isQueued ? (phase == .gated ? "waiting" : "admitted") : nil
    labels[identity.conditionLabel] = condition.map { .string($0) }
    var metadata: JSONValue = [
      "name": .string(name), "uid": .string(name), "namespace": .string(namespace),
      "resourceVersion": .string(String(version)), "labels": labels, "annotations": annotations,
    ]
    metadata["annotations"]?[identity.queuedAtAnnotation] = .string(String(queuedAt))
    metadata["ownerReferences"] = job.map {
      [["kind": "Job", "name": .string($0.name), "uid": .string($0.name), "controller": true]]
    }
    if let controllingPod {
      metadata["ownerReferences"] = [
        ["kind": "Pod", "uid": .string(controllingPod), "controller": true]
      ]
    }
    let sidecar = JSONValue.string(identity.containerName)
    var spec: JSONValue = [
      "restartPolicy": work.isFinite ? "Never" : "Always",
      "initContainers": [["name": sidecar, "args": .array(arguments.map { .string($0) })]],
      "containers": [["name": "app", "command": [.string(identity.supervisorPath)]]],
    ]
    spec["schedulingGates"] = phase == .gated ? [["name": .string(identity.queueLabel)]] : nil
    spec["schedulerName"] = defect == .noScheduler ? "missing" : "default-scheduler"
    if phase >= .bound { spec["nodeName"] = defect == .noKubelet ? "missing" : "node" }
    return ["metadata": metadata, "spec": spec, "status": status(sidecar: identity.containerName)]
  }

  private func status(sidecar name: String) -> JSONValue {
    if phase == .creating {
      return ["initContainerStatuses": [WatchedPods.Report.unstarted.status(name)]]
    }
    guard phase >= .waiting else {
      let isStuck = phase == .unscheduled && defect != nil && defect != .noScheduler
      return ["conditions": isStuck ? [["type": "PodScheduled", "reason": "Unschedulable"]] : []]
    }
    let application: WatchedPods.Report = phase >= .exited ? .terminated(0) : .running
    let pull: JSONValue = ["waiting": ["reason": isFailing ? "ErrImagePull" : "PodInitializing"]]
    var sidecar = (phase == .succeeded ? WatchedPods.Report.terminated(0) : .running).status(name)
    sidecar["ready"] = .bool(phase == .holding)
    return [
      "phase": phase == .succeeded ? "Succeeded" : "Running",
      "conditions": [["type": "Initialized", "status": "True"]], "initContainerStatuses": [sidecar],
      "containerStatuses": [
        defect == .wrongImage ? ["name": "app", "state": pull] : application.status("app")
      ],
    ]
  }
}
