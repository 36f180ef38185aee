package import Logging

/// The settings, common to all Pods, of the injected sidecar that holds a Pod's lock or permit in
/// the store.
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
  var fence = Fence.supervisor
  /// Whether a Pod that cannot use the supervisor may fall back to `restart-all`.
  var isFenceAutomatic = false
  var probePort: Int
  var cpuRequest = "10m"
  var cpuLimit: String?
  /// The CPU request and limit in a Guaranteed Pod, unless `cpuLimit` is set.
  var guaranteedCPU = "250m"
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
  /// How the sidecar reaches the store API. It is set for each admission if the store is Leases.
  var storeRoute: StoreRoute?
  /// Whether the sidecar needs DNS to reach the store.
  var storeHasHostNames = false
  /// The webhook's `/etc/resolv.conf`, for Pods that do not use cluster DNS; `nil` if unknown.
  var resolverConfiguration: String?

  /// An ordinary container cannot stop the application, whatever the configured fence is.
  var effectiveFence: Fence { usesNativeSidecar ? fence : .none }

  /// How the configured fence is weaker than the supervisor, for the log and for each admission.
  var fenceWarning: String? {
    guard usesNativeSidecar else {
      return "sidecars are ordinary containers: applications can run without their lock"
    }
    return switch fence {
    case .supervisor: nil
    case .restartAll:
      "--fence restart-all can let an extra Pod run if the kubelet is busy or down, or the Pod "
        + "is terminating; --fence auto prevents this"
    case .liveness:
      "--fence liveness lets an application run after its lock is lost; --fence auto prevents this"
    case .none: "fencing is off: an application keeps running after its lock is lost"
    }
  }

  /// Logs warnings about settings that break or weaken the injected sidecars.
  package func warn(_ logger: Logger) {
    if needsSecret, secret == nil {
      logger.warning(
        "the store needs credentials or certificates that no sidecar gets: set --sidecar-secret")
    }
    if let fenceWarning { logger.warning("\(fenceWarning)") }
  }

  static let resolverPath = "/etc/resolv.conf"
  /// Where the Secret is mounted in the sidecar.
  static let secretPath = "/var/run/secrets/hippocampus"
}
