import Coordination
import PodContract

/// The side effects of the lock or permit sidecar on its process and Pod. Tests replace them.
struct SidecarEffects: Sendable {
  var supervisors: any SupervisorLink
  /// What the webhook says through the store.
  var notices: (any NoticeReader)?
  /// Reads the Pod's current metadata. Returns `nil` outside Kubernetes.
  var readPodInfo: @Sendable (PodInfoFile) -> String? = { _ in nil }
  /// Called when startup is complete and only renewals remain.
  var didStart: @Sendable () -> Void = {}
  /// Sets the message that `kubectl describe pod` shows if the container terminates.
  var setTerminationMessage: @Sendable (String) -> Void = { _ in }
}
