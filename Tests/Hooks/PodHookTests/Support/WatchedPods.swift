import Coordination
import JSON
import Kubernetes

@testable import PodHook

/// Pods as a watch shows them, with the labels and annotations that the webhook leaves.
enum WatchedPods {
  static let identity = HookIdentity.exactlyOne(variant: nil)

  /// What a kubelet reports of a container.
  enum Report {
    case unstarted
    case crashing
    case running(started: Bool)
    case terminated(Int)

    var state: JSONValue {
      switch self {
      case .unstarted: ["waiting": ["reason": "PodInitializing"]]
      case .crashing: ["waiting": ["reason": "CrashLoopBackOff"]]
      case .running: ["running": ["startedAt": "2026-11-21T09:00:00Z"]]
      case .terminated(let code): ["terminated": ["exitCode": .number(String(code))]]
      }
    }

    func status(_ name: String) -> JSONValue {
      var status: JSONValue = ["restartCount": 0]
      status["name"] = .string(name)
      status["state"] = state
      if case .running(true) = self { status["started"] = true }
      if case .unstarted = self {} else { status["containerID"] = "containerd://1" }
      return status
    }
  }

  /// - Parameters:
  ///   - claim: The token that its sidecar was given.
  ///   - readiness: The reason of the `ContainersReady` condition.
  ///   - usesNativeSidecar: Whether the sidecar starts before the application.
  static func pod(
    _ name: String = "app-0", claim: Token = Token("t"), node: String? = "node-1",
    phase: String = "Running", reason: String? = nil, readiness: String? = nil,
    sidecar: Report? = .running(started: true),
    application: Report? = .running(started: true), restarts: Int = 0,
    usesNativeSidecar: Bool = true
  ) throws -> KubernetesPod {
    var metadata: JSONValue = ["namespace": "demo"]
    metadata["name"] = .string(name)
    metadata["uid"] = .string("uid-\(name)")
    metadata["annotations"] = [identity.keyAnnotation: "k"]
    metadata["labels"] = [
      identity.managedLabel: "true", identity.lockIDLabel: .string(claim.publicID),
    ]
    var status: JSONValue = ["phase": .string(phase)]
    if let reason { status["reason"] = .string(reason) }
    if let readiness {
      status["conditions"] = [["type": "ContainersReady", "reason": .string(readiness)]]
    }
    if let sidecar {
      var report = sidecar.status(identity.containerName)
      if restarts > 0 {
        report["restartCount"] = .number(String(restarts))
        report["lastState"] = Report.terminated(42).state
      }
      status["initContainerStatuses"] = [report]
    }
    if let application { status["containerStatuses"] = [application.status("app")] }
    var pod: JSONValue = ["metadata": metadata, "status": status]
    pod["spec"] = node.map { ["nodeName": .string($0)] } ?? [:]
    pod["spec"]?[usesNativeSidecar ? "initContainers" : "containers"] = [
      ["name": .string(identity.containerName)]
    ]
    return try KubernetesPod(JSONDocument(parsing: pod.encoded).root)
  }

  static let fencedMessage = "fenced: the lease has expired (\(identity.leaseDirectory))"

  /// A Pod with the supervisor fence. Its containers run whether it waits or holds its lock.
  ///
  /// - Parameters:
  ///   - isReady: Whether the sidecar is ready.
  ///   - isLabeled: Whether the Pod has the holder label.
  static func supervised(
    _ name: String = "app-0", standby: String = "unready", isReady: Bool = false,
    isLabeled: Bool = false, isBeingDeleted: Bool = false,
    containers: [JSONValue] = [Report.running(started: true).status("app")]
  ) throws -> KubernetesPod {
    var metadata: JSONValue = [
      "namespace": "demo", "name": .string(name), "uid": .string("uid-\(name)"),
    ]
    metadata["annotations"] = [
      identity.keyAnnotation: "k", identity.standbyAnnotation: .string(standby),
    ]
    metadata["labels"] = [identity.lockIDLabel: .string(Token("t").publicID)]
    if isLabeled { metadata["labels"]?[identity.holderLabel] = "true" }
    if isBeingDeleted { metadata["deletionTimestamp"] = "2026-11-21T09:00:00Z" }
    let sidecar: JSONValue = [
      "name": .string(identity.containerName), "args": ["sidecar", "--fence", "supervisor"],
    ]
    var report = Report.running(started: true).status(identity.containerName)
    report["ready"] = .bool(isReady)
    var pod: JSONValue = ["metadata": metadata]
    pod["spec"] = ["nodeName": "node-1", "initContainers": [sidecar]]
    pod["status"] = [
      "phase": "Running", "initContainerStatuses": [report],
      "containerStatuses": .array(containers),
    ]
    return try KubernetesPod(JSONDocument(parsing: pod.encoded).root)
  }

  /// A Pod that the kubelet has terminated.
  static func stopped(_ name: String = "app-0", claim: Token = Token("t")) throws -> KubernetesPod {
    try pod(
      name, claim: claim, phase: "Succeeded", readiness: "PodCompleted", sidecar: .terminated(0),
      application: .terminated(0))
  }

  /// A Pod that the kubelet has rejected.
  static func refused(
    _ name: String = "app-0", claim: Token = Token("t"), usesNativeSidecar: Bool = true
  ) throws -> KubernetesPod {
    try pod(
      name, claim: claim, phase: "Failed", reason: "OutOfcpu", sidecar: nil, application: nil,
      usesNativeSidecar: usesNativeSidecar)
  }

  /// A Pod that was never scheduled.
  static func unscheduled(_ name: String = "app-0", claim: Token = Token("t")) throws
    -> KubernetesPod
  {
    try pod(name, claim: claim, node: nil, phase: "Pending", sidecar: nil, application: nil)
  }

  static func managed(_ pod: KubernetesPod) throws -> ManagedPod {
    guard let managed = try ManagedPod(pod, of: identity) else { throw Unmanaged() }
    return managed
  }

  private struct Unmanaged: Error {}
}
