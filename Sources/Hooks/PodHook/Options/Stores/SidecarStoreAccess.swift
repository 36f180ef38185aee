/// The settings that an injected sidecar needs to reach the webhook's stores.
package struct SidecarStoreAccess: Sendable {
  /// Command-line arguments. They contain no secrets.
  var arguments: [String] = []
  /// The arguments to add when a Secret is mounted.
  var secretArguments: [String] = []
  /// Whether the stores require credentials or certificates, and therefore a Secret.
  var needsSecret = false
  /// The stores' ports, which bypass Istio's proxy.
  var ports: Set<Int> = []
  /// The stores' host names or IP addresses.
  var hosts: Set<String> = []

  package static func + (left: SidecarStoreAccess, right: SidecarStoreAccess) -> SidecarStoreAccess
  {
    var sum = left
    sum.arguments += right.arguments
    // Stores of the same kind have identical secret arguments, so add them only once.
    if left.secretArguments != right.secretArguments {
      sum.secretArguments += right.secretArguments
    }
    sum.needsSecret = left.needsSecret || right.needsSecret
    sum.ports.formUnion(right.ports)
    sum.hosts.formUnion(right.hosts)
    return sum
  }
}
