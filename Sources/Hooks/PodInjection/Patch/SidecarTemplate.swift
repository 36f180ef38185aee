package import Logging

/// The settings, common to all Pods, of the injected sidecar that holds a Pod's lock or permit in
/// the store.
package struct SidecarTemplate: Sendable {
  /// Where the sidecar goes among the init containers.
  package enum Position: String, CaseIterable, Sendable {
    /// Before the existing init containers, which then also wait for the lock.
    case first
    /// After the existing init containers, which then run without the lock.
    case last
  }

  /// The image of the sidecar, which also contains the supervisor.
  package var image: String
  /// `Always`, `IfNotPresent` or `Never`; `nil` uses the cluster's default.
  package var imagePullPolicy: String?
  /// Whether to inject a native sidecar: an init container with `restartPolicy: Always`. Otherwise
  /// the sidecar is an ordinary container, and an init container installs the supervisor.
  package var usesNativeSidecar = true
  package var position = Position.first
  /// The probe port, unless the Pod uses it.
  package var probePort: Int
  /// A Kubernetes quantity, like the other requests and limits.
  package var cpuRequest = "10m"
  package var cpuLimit: String?
  /// The CPU limit in a Pod whose containers all have one, unless `cpuLimit` is set.
  package var defaultCPULimit = "250m"
  package var memoryRequest = "32Mi"
  package var memoryLimit = "32Mi"
  /// The LimitRanges and ResourceQuotas of the Pod's namespace. They are set for each admission.
  package var resourcePolicies: [ResourcePolicy] = []
  /// The name of a Secret in the Pod's namespace that contains the store's credentials.
  package var secret: String?
  /// Whether the store requires credentials or certificates, and therefore a Secret.
  package var needsSecret = false
  /// The arguments that tell the sidecar how to reach the store. They contain no secrets.
  package var storeArguments: [String] = []
  /// Identifies this installation in a store that other clusters can share.
  package var issuer: String?
  /// The arguments to add when the Secret is mounted.
  package var secretArguments: [String] = []
  /// How the sidecar reaches the store API. It is set for each admission if the store is Leases.
  package var storeRoute: StoreRoute?
  /// Whether the sidecar needs DNS to reach the store.
  package var storeHasHostNames = false
  /// The webhook's `/etc/resolv.conf`, for Pods that do not use cluster DNS; `nil` if unknown.
  package var resolverConfiguration: String?

  /// The list of a Pod's containers that has the sidecar.
  var list: PodManifest.Container.List { usesNativeSidecar ? .initContainers : .containers }

  package init(image: String, probePort: Int) {
    self.image = image
    self.probePort = probePort
  }

  /// Logs warnings about settings that break the injected sidecars.
  package func warn(_ logger: Logger) {
    if needsSecret, secret == nil {
      logger.warning(
        "the store needs credentials or certificates that no sidecar gets: set --sidecar-secret")
    }
  }

  /// The path of the DNS settings, in the webhook and in the sidecar.
  package static let resolverPath = "/etc/resolv.conf"
}
