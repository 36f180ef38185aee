package import Coordination

/// The configuration of the sidecar that holds a Pod's lock or semaphore permit. It comes from the
/// arguments that the webhook wrote and from the downward API.
package struct SidecarConfiguration: Sendable {
  package var key: NamespacedKey
  /// Proves ownership of the lock or permit that the webhook acquired. If none was free and the Pod
  /// was created anyway (`policy: wait`), it is a random value that owns nothing.
  var token: Token
  /// How the application is stopped if the lock or permit is lost.
  var fence: Fence
  /// Whether the sidecar is a native sidecar, whose startup probe holds back the application.
  var usesNativeSidecar: Bool
  /// The time from SIGTERM until the kubelet sends SIGKILL.
  var gracePeriod: Duration
  /// A directory that survives container restarts and is deleted with the Pod.
  var sharedDirectory = "/dev/shm"
  /// This Pod, including its UID.
  var holder: Holder

  var podUID: String { holder.podUID ?? "" }

  /// Whether exiting with `Fence.exitCode` makes the kubelet restart the application.
  var exitRestartsPod: Bool { fence == .restartAll && usesNativeSidecar }

  /// How long to keep the lock or permit after SIGTERM. An ordinary container receives SIGTERM
  /// together with the application, which needs this time to stop.
  var shutdownDelay: Duration {
    usesNativeSidecar ? .zero : max(gracePeriod - .seconds(1), .zero)
  }

  /// How long to keep retrying the release.
  var releaseTimeout: Duration { usesNativeSidecar ? gracePeriod : .seconds(1) }
}
