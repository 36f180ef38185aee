package import Logging

/// The settings, common to all Pods, of the injected sidecar that holds a Pod's lock or permit in
/// the store (Redis or etcd).
package struct SidecarTemplate: Sendable {
  /// Where the sidecar goes among the init containers.
  enum Position: String, CaseIterable, Sendable {
    /// Before the existing init containers, which then also wait for the lock.
    case first
    /// After the existing init containers, which then run without the lock.
    case last
  }

  var image: String
  /// `Always`, `IfNotPresent` or `Never`; `nil` uses the cluster's default.
  var imagePullPolicy: String?
  /// Whether to inject a native sidecar: an init container with `restartPolicy: Always`. Later
  /// containers then start only after it holds the lock. An ordinary container can neither delay
  /// nor stop the application.
  package var usesNativeSidecar = true
  var position = Position.first
  /// How the application is stopped when its lock or permit is lost.
  var fence = Fence.restartAll
  /// Whether the fence is chosen from the API server's version.
  var isFenceAutomatic = false
  var probePort: Int
  var cpuRequest = "10m"
  var cpuLimit: String?
  var memoryRequest = "32Mi"
  var memoryLimit = "32Mi"
  /// The name of a Secret in the Pod's namespace that contains the store's credentials.
  var secret: String?
  /// Whether the store requires credentials or certificates, and therefore a Secret.
  var needsSecret = false
  /// The arguments that tell the sidecar how to reach the store. They contain no secrets.
  var storeArguments: [String] = []
  /// The arguments to add when the Secret is mounted.
  var secretArguments: [String] = []
  /// The store's ports, which bypass Istio's proxy.
  var storePorts: [Int] = []

  /// Logs warnings about settings that break or weaken the injected sidecars.
  package func warn(_ logger: Logger) {
    if needsSecret, secret == nil {
      logger.warning(
        "the store needs credentials or certificates that no sidecar gets: set --sidecar-secret")
    }
    if !usesNativeSidecar {
      logger.warning(
        "sidecars are ordinary containers: applications can run without their lock"
      )
    } else if fence == .none {
      logger.warning("fencing is off: an application keeps running after its lock is lost")
    }
  }

  /// Where the Secret is mounted in the sidecar.
  static let secretPath = "/var/run/secrets/hippocampus"
}
