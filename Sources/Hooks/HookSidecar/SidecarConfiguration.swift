import Coordination
import Logging
import PodContract

/// The configuration of the sidecar that holds a Pod's lock or semaphore permit. It comes from the
/// arguments that the webhook wrote and from the downward API.
struct SidecarConfiguration: Sendable {
  /// The kubelet gives every container at least this long between SIGTERM and SIGKILL.
  private static let minimumGracePeriod = Duration.seconds(2)

  let key: NamespacedKey
  /// Proves ownership of the lock or permit that the webhook acquired. If none was free and the Pod
  /// was created anyway (`policy: wait`), it is a random value that owns nothing.
  let token: Token
  /// The Pod's time from SIGTERM until the kubelet sends SIGKILL.
  let gracePeriod: Duration
  /// The volume that the sidecar shares with the supervisors.
  let sharedDirectory: String
  /// The shared directories of other hooks' sidecars whose locks and permits, the *prerequisites*,
  /// the Pod must hold first.
  var prerequisiteDirectories: [String] = []
  /// Whether the webhook may bar the Pod from starting, to suspend its Job again.
  var isWithdrawable = false
  /// The guarded containers that only serve the main one, and so do not keep the key.
  var helperContainers: [String] = []
  /// Whether the Pod has containers that can run on after the guarded ones have ended.
  var hasUnguardedContainers = false
  /// Whether only init containers are guarded: see ``InitTurns``.
  var isInitOnly = false
  /// This Pod, including its UID.
  let holder: Holder

  var podUID: String { holder.podUID ?? "" }

  /// The longest time for each of the two phases after SIGTERM: waiting for the applications to
  /// exit, and retrying the release.
  var shutdownTimeout: Duration { max(gracePeriod, Self.minimumGracePeriod) }

  /// The longest time from SIGTERM until the process exits.
  var shutdownLimit: Duration { shutdownTimeout * 2 + .seconds(2) }

  /// Whether a grant is this Pod's claim, or this sidecar or an earlier one acquired it.
  func owns(_ grant: LockRecord) -> Bool {
    guard let boundTo = grant.holder?.podUID else { return grant.token == token }
    return boundTo == podUID && grant.holder?.claimID == token.publicID
  }

  /// Returns a logger that adds the key and the Pod to each message.
  func labeled(_ logger: Logger) -> Logger {
    var logger = logger
    logger[metadataKey: "key"] = "\(key)"
    logger[metadataKey: "pod"] = "\(holder.pod)"
    return logger
  }
}
