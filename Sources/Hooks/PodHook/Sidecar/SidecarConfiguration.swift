package import Coordination

/// A sidecar's configuration, from the arguments that the webhook wrote and from the downward API.
package struct SidecarConfiguration: Sendable {
  package var key: NamespacedKey
  /// The token of the lock or permit that the webhook acquired. For a Pod that was admitted to
  /// wait, the store does not know this token.
  var token: Token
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
