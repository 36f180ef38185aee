/// The fencing mechanism: how the application is stopped when its Pod loses the lock or permit.
package enum Fence: String, CaseIterable, Sendable {
  /// Each container runs under `pod-supervisor`, which enforces the lease that the sidecar writes to
  /// a shared volume. This is the only fence that does not depend on the kubelet.
  case supervisor
  /// The sidecar exits with ``exitCode``, and the kubelet restarts all containers of the Pod. The
  /// application then waits for the sidecar's startup probe again. This uses the
  /// `RestartAllContainers` action of `restartPolicyRules`, in Kubernetes 1.36 and later.
  case restartAll = "restart-all"
  /// The application containers get a liveness probe that targets the sidecar. This limits the
  /// damage but does not guarantee mutual exclusion.
  case liveness
  /// The application keeps running.
  case none

  /// The sidecar's exit code after a loss.
  package static let exitCode: Int32 = 42
}
