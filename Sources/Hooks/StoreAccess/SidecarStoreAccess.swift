import PodContract

/// The settings that an injected sidecar needs to reach the webhook's stores.
package struct SidecarStoreAccess: Sendable {
  /// Command-line arguments. They contain no secrets.
  package var arguments: [String]
  /// The arguments to add when a Secret is mounted.
  package var secretArguments: [String] = []
  /// Whether the stores require credentials or certificates, and therefore a Secret.
  package var needsSecret = false
  /// The stores' ports, which bypass a service mesh.
  package var ports: Set<Int> = []
  /// The stores' host names or IP addresses.
  package var hosts: Set<String> = []
  /// Whether the sidecar goes through the webhook's store API, whose route is added at admission.
  package var usesStoreAPI = false

  /// Adds an option, unless the other store of a semaphore has added it already.
  mutating func add(_ flag: String, _ value: String) {
    if !arguments.contains(flag) { arguments += [flag, value] }
  }

  /// Adds the option `flag`, with which a sidecar reads a store's credentials from its Secret.
  mutating func addCredentials(_ credentials: StoreCredentials, as flag: String, usesTLS: Bool) {
    if !secretArguments.contains(flag) {
      secretArguments += [flag, SidecarSettings.secretDirectory]
    }
    if credentials.password != nil || credentials.certificateFile != nil { needsSecret = true }
    if credentials.authorityFile != nil, usesTLS { needsSecret = true }
  }
}
