import Coordination
import GrantFile
import JSON
import Kubernetes
import PodContract

/// What the reaper, which releases the locks and permits of stopped Pods, keeps about one Pod. The
/// webhook acquires these at admission as a *claim*, which the Pod's sidecar then takes over.
struct ManagedPod: Sendable, Hashable {
  enum Stage: Sendable, Hashable {
    /// Not bound to a node, so nothing can run.
    case unscheduled
    /// On a node, but not known to hold its lock or permit.
    case starting
    /// Known to hold its lock or permit, so the application may run.
    case started
    /// Rejected by the kubelet. It will never run, but only a claim that no sidecar has taken over
    /// proves that it never did.
    case rejected
    /// All containers have stopped permanently.
    case stopped
  }

  let reference: PodReference
  let key: NamespacedKey
  /// The public ID of the token that the webhook gave to the sidecar.
  let claimID: String
  let stage: Stage
  /// Whether it has `standby: ready`.
  let isStandbyReady: Bool
  let hasHolderLabel: Bool
  let isBeingDeleted: Bool
  /// The container runs that a supervisor ended because the lock or permit was lost.
  let fencedRuns: [ContainerStatus.Termination]

  /// Returns `nil` if the Pod lacks the hook's key annotation or label.
  init?(_ pod: KubernetesPod, of identity: HookIdentity) throws(JSONError) {
    guard let key = try pod.annotation(identity.keyAnnotation), !key.isEmpty,
      let claimID = try pod.label(identity.lockIDLabel)
    else { return nil }
    reference = pod.reference
    self.key = NamespacedKey(namespace: pod.reference.namespace, key: key)
    self.claimID = claimID
    isStandbyReady = try pod.annotation(identity.standbyAnnotation) == "ready"
    hasHolderLabel = try pod.label(identity.holderLabel) == "true"
    isBeingDeleted = pod.isBeingDeleted
    let sidecar = pod.containers.first { $0.name == identity.containerName }
    // The containers run even while the Pod waits, so their state says nothing.
    let isHolding = isStandbyReady ? hasHolderLabel : sidecar?.isReady == true
    stage =
      if pod.hasStopped {
        .stopped
      } else if pod.wasRejectedByKubelet {
        .rejected
      } else if pod.node == nil {
        .unscheduled
      } else if isHolding {
        .started
      } else {
        .starting
      }
    let directory = SupervisorDirectory(path: identity.grantDirectory)
    fencedRuns = pod.containers.compactMap(\.latestTermination).filter {
      $0.exitCode == SupervisorDirectory.fencedExitCode && directory.isFencedMessage($0.message)
    }
  }

  /// Whether a lock or permit in the store belongs to this Pod.
  func holds(_ token: Token, _ holder: Holder?) -> Bool {
    guard let holder else { return false }
    guard let podUID = holder.podUID else { return token.publicID == claimID }
    // The holder has a UID, so the sidecar has run. A stage that says otherwise is outdated.
    return podUID == reference.uid && stage != .rejected && stage != .unscheduled
  }
}

extension KubernetesPod {
  /// Whether the kubelet has terminated the Pod and no container can run again.
  ///
  /// A terminal phase alone is no proof. The Pod garbage collector sets `Failed` for Pods on
  /// unreachable nodes (`markFailedAndDeletePodWithCondition` in Kubernetes), where a container may
  /// have restarted since the last status. However, it leaves the conditions unchanged, whereas the
  /// kubelet updates them.
  var hasStopped: Bool {
    guard phase == .succeeded || phase == .failed, !hasNeverRun else { return false }
    if let readinessReason, readinessReason != "PodCompleted", readinessReason != "PodFailed" {
      return false
    }
    return containers.allSatisfy { container in
      switch container.state {
      case .terminated: true
      case .running: false
      case .waiting(let hasRun): !hasRun
      }
    }
  }

  /// Whether the kubelet rejected the Pod before any container ran, as for `OutOfcpu`,
  /// `NodeAffinity` or `UnexpectedAdmissionError`.
  ///
  /// `Failed` is terminal, and such a Pod is not rescheduled
  /// (https://kubernetes.io/docs/tasks/administer-cluster/topology-manager). Only the kubelet sets
  /// a reason; the Pod garbage collector does not. However, a restarted kubelet reports the same
  /// status for running Pods while it terminates them
  /// (https://github.com/kubernetes/kubernetes/issues/123859). This therefore proves that nothing
  /// runs only if the claim was never taken over, which `ManagedPod.holds(_:_:)` checks.
  var wasRejectedByKubelet: Bool {
    phase == .failed && node != nil && reason?.isEmpty == false && hasNeverRun
  }

  private var hasNeverRun: Bool { containers.allSatisfy { $0.state == .waiting(hasRun: false) } }
}
