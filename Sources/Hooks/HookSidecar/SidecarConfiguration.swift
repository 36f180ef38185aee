package import Coordination
package import PodContract

/// The configuration of the sidecar that holds a Pod's lock or semaphore permit. It comes from the
/// arguments that the webhook wrote and from the downward API.
package struct SidecarConfiguration: Sendable {
  /// The kubelet gives every container at least this long between SIGTERM and SIGKILL.
  private static let minimumGracePeriod = Duration.seconds(2)

  let key: NamespacedKey
  let token: Token
  let gracePeriod: Duration
  let sharedDirectory: String
  let prerequisiteDirectories: [String]
  let holder: Holder

  /// Creates the configuration of one sidecar.
  ///
  /// - Parameters:
  ///   - key: The lock or semaphore.
  ///   - token: Proves ownership of the lock or permit that the webhook acquired. If none was free
  ///     and the Pod was created anyway (`policy: wait`), it is a random value that owns nothing.
  ///   - gracePeriod: The Pod's time from SIGTERM until the kubelet sends SIGKILL.
  ///   - sharedDirectory: The volume that the sidecar shares with the supervisors.
  ///   - prerequisiteDirectories: The shared directories of other hooks' sidecars whose locks and
  ///     permits, the *prerequisites*, the Pod must hold first.
  ///   - holder: This Pod, including its UID.
  package init(
    key: NamespacedKey, token: Token, gracePeriod: Duration, sharedDirectory: String,
    prerequisiteDirectories: [String] = [], holder: Holder
  ) {
    self.key = key
    self.token = token
    self.gracePeriod = gracePeriod
    self.sharedDirectory = sharedDirectory
    self.prerequisiteDirectories = prerequisiteDirectories
    self.holder = holder
  }

  var podUID: String { holder.podUID ?? "" }

  /// The longest time for each of the two phases after SIGTERM: waiting for the applications to
  /// exit, and retrying the release.
  var shutdownTimeout: Duration { max(gracePeriod, Self.minimumGracePeriod) }

  /// The longest time from SIGTERM until the process exits.
  var shutdownLimit: Duration { shutdownTimeout * 2 + .seconds(2) }
}
