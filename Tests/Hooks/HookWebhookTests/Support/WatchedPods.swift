import Coordination
import JSON
import Kubernetes
import PodContract

@testable import HookController
@testable import HookFacts

/// Pods as a watch shows them, with the labels and annotations that the webhook leaves.
enum WatchedPods {
  static let identity = HookIdentity.exactlyOne(variant: nil)

  /// What a kubelet reports of a container.
  enum Report {
    case unstarted
    case crashing
    case waiting(String)
    case running
    case terminated(Int)

    var state: JSONValue {
      switch self {
      case .unstarted: ["waiting": ["reason": "PodInitializing"]]
      case .crashing: ["waiting": ["reason": "CrashLoopBackOff"]]
      case .waiting(let reason): ["waiting": ["reason": .string(reason)]]
      case .running: ["running": ["startedAt": "2026-11-21T09:00:00Z"]]
      case .terminated(let code): ["terminated": ["exitCode": .number(String(code))]]
      }
    }

    func status(_ name: String) -> JSONValue {
      var status: JSONValue = ["restartCount": 0]
      status["name"] = .string(name)
      status["state"] = state
      if case .unstarted = self {} else { status["containerID"] = "containerd://1" }
      return status
    }
  }

  static let fencedMessage = "fenced: the grant has expired (\(identity.grantDirectory))"

  /// A Pod whose containers run by default, as they do whether it waits or holds its lock.
  ///
  /// - Parameters:
  ///   - claim: The token that its sidecar was given.
  ///   - readiness: The reason of the `ContainersReady` condition.
  ///   - others: The statuses of further containers.
  ///   - isReady: Whether the sidecar is ready.
  ///   - isLabeled: Whether the Pod has the holder label.
  ///   - edit: Changes the Pod's JSON.
  static func pod(
    _ name: String = "app-0", claim: Token = Token("t"), node: String? = "node-1",
    phase: String = "Running", reason: String? = nil, readiness: String? = nil,
    sidecar: Report? = .running, application: Report? = .running, others: [JSONValue] = [],
    standby: String = "unready", isReady: Bool = false, isLabeled: Bool = false,
    isBeingDeleted: Bool = false, usesNativeSidecar: Bool = true,
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> KubernetesPod {
    var metadata: JSONValue = [
      "namespace": "demo", "name": .string(name), "uid": .string("uid-\(name)"),
    ]
    metadata["annotations"] = [
      identity.keyAnnotation: "k", identity.standbyAnnotation: .string(standby),
    ]
    metadata["labels"] = [
      identity.managedLabel: "true", identity.lockIDLabel: .string(claim.publicID),
    ]
    if isLabeled { metadata["labels"]?[identity.holderLabel] = "true" }
    if isBeingDeleted { metadata["deletionTimestamp"] = "2026-11-21T09:00:00Z" }
    var status: JSONValue = ["phase": .string(phase)]
    if let reason { status["reason"] = .string(reason) }
    if let readiness {
      status["conditions"] = [["type": "ContainersReady", "reason": .string(readiness)]]
    }
    var containers = others
    if let application { containers.append(application.status("app")) }
    if var report = sidecar?.status(identity.containerName) {
      report["ready"] = .bool(isReady)
      if usesNativeSidecar {
        status["initContainerStatuses"] = [report]
      } else {
        containers.append(report)
      }
    }
    status["containerStatuses"] = .array(containers)
    var pod: JSONValue = ["metadata": metadata, "status": status]
    pod["spec"] = node.map { ["nodeName": .string($0)] } ?? [:]
    edit(&pod)
    return try KubernetesPod(JSONDocument(parsing: pod.encoded).root)
  }

  /// A Pod whose init containers have ended, and whose containers `app` and `second` are guarded.
  static func initialized(
    application: Report, others: [JSONValue] = [], isReady: Bool = true,
    restartPolicy: String = "Always"
  ) throws -> KubernetesPod {
    try pod(application: application, others: others, isReady: isReady) { pod in
      let command: JSONValue = [.string(identity.supervisorPath), "run"]
      pod["spec"]?["restartPolicy"] = .string(restartPolicy)
      pod["spec"]?["containers"] = [
        ["name": "app", "command": command], ["name": "second", "command": command],
        ["name": "unguarded"],
      ]
      pod["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
    }
  }

  /// A Pod that the kubelet has terminated.
  static func stopped(_ name: String = "app-0", claim: Token = Token("t")) throws -> KubernetesPod {
    try pod(
      name, claim: claim, phase: "Succeeded", readiness: "PodCompleted", sidecar: .terminated(0),
      application: .terminated(0))
  }

  /// A Pod that the kubelet has rejected.
  static func refused(
    _ name: String = "app-0", claim: Token = Token("t")
  ) throws -> KubernetesPod {
    try pod(
      name, claim: claim, phase: "Failed", reason: "OutOfcpu", sidecar: nil, application: nil)
  }

  /// A Pod that was never scheduled.
  static func unscheduled(_ name: String = "app-0", claim: Token = Token("t")) throws
    -> KubernetesPod
  {
    try pod(name, claim: claim, node: nil, phase: "Pending", sidecar: nil, application: nil)
  }

  /// The Pod `a`, which names the key. Nil if it does not ask for the guard.
  static func withoutSidecar(optIn: JSONValue? = "true", in namespace: String = "demo") throws
    -> PodWithoutSidecar?
  {
    var metadata: JSONValue = [:]
    let pod = try pod("a") {
      $0["metadata"]?["namespace"] = .string(namespace)
      $0["metadata"]?["annotations"]?[identity.guardAnnotation] = optIn
      metadata = $0["metadata"] ?? [:]
    }
    return try PodWithoutSidecar(
      pod, metadata: JSONDocument(parsing: metadata.encoded).root, owner: nil, of: identity)
  }

  static func managed(_ pod: KubernetesPod) throws -> ManagedPod {
    guard let managed = try ManagedPod(pod, of: identity) else { throw Unmanaged() }
    return managed
  }

  private struct Unmanaged: Error {}
}
