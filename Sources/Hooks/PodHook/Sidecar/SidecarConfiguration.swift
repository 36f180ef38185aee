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
  /// Whether the sidecar is a native sidecar, which starts before the application and stops after
  /// it.
  var usesNativeSidecar: Bool
  /// The time from SIGTERM until the kubelet sends SIGKILL.
  package var gracePeriod: Duration
  /// A directory that survives container restarts and is deleted with the Pod.
  var sharedDirectory = "/dev/shm"
  /// The shared directories of the supervised sidecars that start before this one. Their locks and
  /// permits are this one's *prerequisites*.
  var prerequisiteDirectories: [String] = []
  /// This Pod, including its UID.
  var holder: Holder

  var podUID: String { holder.podUID ?? "" }

  /// Whether exiting with `Fence.exitCode` makes the kubelet restart the application.
  var exitRestartsPod: Bool { fence == .restartAll && usesNativeSidecar }

  /// Whether the applications run under supervisors.
  var isSupervised: Bool { fence == .supervisor }

  /// The longest time to keep the lock or permit after SIGTERM.
  ///
  /// An ordinary container receives SIGTERM together with the application, which needs this time to
  /// stop. With supervisors, the delay ends as soon as no application runs.
  var shutdownDelay: Duration {
    if isSupervised { return effectiveGracePeriod }
    return usesNativeSidecar ? .zero : max(gracePeriod - .seconds(1), .zero)
  }

  /// How long to keep retrying the release.
  var releaseTimeout: Duration { usesNativeSidecar ? effectiveGracePeriod : .seconds(1) }

  /// The longest time from SIGTERM until the process exits.
  var shutdownLimit: Duration { shutdownDelay + releaseTimeout + .seconds(2) }

  /// The kubelet gives every container at least 2 seconds. Only with supervisors is it safe to use
  /// them, because the application may still be running.
  private var effectiveGracePeriod: Duration {
    isSupervised ? max(gracePeriod, .seconds(2)) : gracePeriod
  }
}
