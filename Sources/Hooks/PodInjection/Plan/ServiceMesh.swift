/// A service mesh that redirects a Pod's traffic to a proxy container, and how to exempt traffic.
struct ServiceMesh: Sendable {
  /// Where a mesh reads the inbound ports that it does not redirect.
  struct Exemption: Sendable {
    /// The annotation that the injector and the CNI plugin read.
    let annotation: String
    /// The option of the init container that sets up the redirection without a CNI plugin.
    var option: String?
    /// The member of the JSON settings that Consul's injector computes.
    var member: String?
    /// The path in the YAML settings that Kuma's injector computes.
    var keys: [String] = []
    /// The mesh's own entries, which the annotation would replace.
    var defaults: [String] = []
  }

  /// The name of the proxy container.
  let proxy: String
  /// The name of the init container that sets up the redirection.
  let setup: String
  let inboundPorts: Exemption
  /// The field of the proxy's security context by which the mesh recognizes the proxy's own connections.
  var exemptField = "runAsUser"
  let defaultExemptID: Int

  static let all = [istio, linkerd, kuma, consul]

  /// See https://istio.io/latest/docs/reference/config/annotations/.
  private static let istio = ServiceMesh(
    proxy: "istio-proxy", setup: "istio-init",
    inboundPorts: .init(annotation: "traffic.sidecar.istio.io/excludeInboundPorts", option: "-d"),
    exemptField: "runAsGroup", defaultExemptID: 1337)

  /// See https://linkerd.io/2/reference/proxy-configuration/.
  private static let linkerd = ServiceMesh(
    proxy: "linkerd-proxy", setup: "linkerd-init",
    inboundPorts: .init(
      annotation: "config.linkerd.io/skip-inbound-ports", option: "--inbound-ports-to-ignore",
      defaults: ["4190", "4191"]),
    defaultExemptID: 2102)

  /// See https://kuma.io/docs/latest/reference/kubernetes-annotations/.
  private static let kuma = ServiceMesh(
    proxy: "kuma-sidecar", setup: "kuma-init",
    inboundPorts: .init(
      annotation: "traffic.kuma.io/exclude-inbound-ports", option: "--exclude-inbound-ports",
      keys: ["redirect", "inbound", "excludePorts"]),
    defaultExemptID: 5678)

  /// See https://developer.hashicorp.com/consul/docs/k8s/annotations-and-labels.
  private static let consul = ServiceMesh(
    proxy: "consul-dataplane", setup: "consul-connect-inject-init",
    inboundPorts: .init(
      annotation: "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
      member: "ExcludeInboundPorts"),
    defaultExemptID: 5995)

  /// Whether a Pod has this mesh's proxy. If the injector is still to come, annotations would
  /// replace the mesh-wide exemptions, and the API server calls this webhook again after it.
  func includes(_ pod: PodManifest) -> Bool {
    pod.containers.contains { $0.name == proxy }
  }
}
