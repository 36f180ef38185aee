import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Words the controller's Kubernetes Events about Pods.
struct PodEventReporter: Sendable {
  let recorder: PodEventRecorder
  let identity: HookIdentity
  let resource: ResourceKind
  /// The TCP ports at which sidecars reach the store.
  let storePorts: [Int]

  static func name(of resource: ResourceKind) -> String {
    resource == .lock ? "Lock" : "Permit"
  }

  private static func describe(_ remedy: PodReport.Remedy) -> String {
    switch remedy {
    case .delete:
      "The webhook deletes the Pod, so that a new one takes its place. If it has crashed, that can "
        + "wait for five minutes."
    case .fail: "The Pod fails, so that its Job can start a new one."
    case .none: "Delete the Pod, and create it again."
    }
  }

  func report(_ kind: PodReport, _ pod: ObjectReference, key: NamespacedKey) {
    let noun = resource.rawValue
    let name = Self.name(of: resource)
    let subject = "\(noun) for \(key)"
    let ports = storePorts.map(String.init).joined(separator: " and ")
    let (reason, action, note) =
      switch kind {
      case .acquired:
        ("\(name)Acquired", "Start", "Acquired the \(subject); starting the application.")
      case .released: ("\(name)Released", "Release", "Released the \(subject).")
      case .lost: ("\(name)Lost", "Restart", "Lost the \(subject); stopping containers.")
      case .waiting(let holders):
        (
          "WaitingFor\(name)", "Wait",
          "Waiting for a \(subject) before starting the application."
            + Wording(key: key, namespace: pod.namespace).describe(holders: holders)
        )
      case .deferred(let unguarded):
        (
          "WaitingForUnguardedPods", "Wait",
          "Requesting a \(subject) once the workload's Pods without the key leave room: "
            + "\(Wording.list(unguarded.names, of: unguarded.count))."
        )
      case .delayed(let holders):
        (
          "WaitingForUnguardedPods", "Wait",
          "Requesting a \(subject) once there is room. \(holders.explanation(for: pod.namespace))"
        )
      case .notOptedIn(let kind):
        (
          "NotGuarded", "Check",
          "This \(kind.rawValue) names the key or the opt-in of \(identity.serviceName), but runs without "
            + "the guard. Set \(identity.guardAnnotation) to \"true\" or \"false\" in the annotations of "
            + "the Pod template."
        )
      case .hiddenFromSidecar:
        (
          "SupervisorNotVisible", "Start",
          "The application does not start, because the sidecar could not see when it stops: the "
            + "container runtime does not share the file locks of the volume \(identity.containerName)-grant. "
            + "Under gVisor, give that volume the mount annotation share: pod, or use another runtime."
        )
      case .noSidecar(let isExempt):
        (
          "NotGuarded", "Check",
          "This Pod has the annotations of \(identity.serviceName) but no sidecar, so it runs without "
            + "holding its key. "
            + (isExempt
              ? "Static Pods, and those in kube-system or the hook's namespace, cannot be guarded."
              : "Restart its workload.")
        )
      case .cutOff:
        (
          "StoreUnreachable", "Wait",
          "The sidecar cannot reach the store to request a \(subject). Allow egress from this Pod "
            + "to TCP port \(ports), or see the sidecar's log for another cause."
        )
      case .obsoleteCA:
        (
          "SidecarCAObsolete", "Wait",
          "The sidecar trusts only a CA that the webhook no longer uses, so it can never request a "
            + "\(subject). Delete this Pod; its replacement gets the present CA."
        )
      case .gaveWay:
        (
          "\(name)GivenUp", "Release",
          "Passed the \(subject) to a waiting Pod, because the application could not run."
        )
      case .outdated(let remedy):
        (
          "PodOutdated", "Stop",
          "Another Pod may have had the \(subject) since this one ran, so what its init containers "
            + "and volumes hold can be old. The application stays stopped. \(Self.describe(remedy))"
        )
      case .evicted:
        (
          "NodeUnreachable", "Delete",
          "Deleted the Pod, because its node is unreachable and the \(subject) has expired."
        )
      }
    let object = if case .notOptedIn(let object) = kind { object } else { BuiltInKind.pod }
    recorder.report(
      PodEvent(
        pod, kind: object, reason: reason, action: action, severity: kind.severity, note: note)
    )
  }
}

extension PodReport {
  fileprivate var severity: PodEvent.Severity {
    switch self {
    case .acquired, .released, .waiting, .deferred, .delayed: .normal
    default: .warning
    }
  }
}
