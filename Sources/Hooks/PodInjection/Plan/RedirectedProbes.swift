import JSON

/// Finds the originals of the probes that a service mesh has redirected to its proxy, which
/// forwards them to the original port.
struct RedirectedProbes {
  /// Istio's record of the originals, by their new path.
  private var istio: JSONNode?
  /// The ports at which Kuma receives probes.
  private var kumaPorts: [Int] = []
  /// Consul's record of the Pod before its injection.
  private let consul: PodManifest?

  /// The last path component that Istio gives each kind of probe.
  private static let istioNames = [
    "startupProbe": "startupz", "livenessProbe": "livez", "readinessProbe": "readyz",
  ]

  init(in pod: PodManifest) throws(JSONError) {
    let original = try pod.annotations?.field("consul.hashicorp.com/original-pod")
    consul = Self.parse(original?.string).flatMap { try? PodManifest($0) }
    let proxy = pod.containers(named: "istio-proxy").first
    for variable in try proxy?.node.field("env")?.elements ?? []
    where try variable.field("name")?.string == "ISTIO_KUBE_APP_PROBERS" {
      istio = Self.parse(try variable.field("value")?.string)
    }
    for name in ["kuma.io/application-probe-proxy-port", "kuma.io/virtual-probes-port"] {
      if let port = Int(try pod.annotations?.field(name)?.string ?? "") { kumaPorts.append(port) }
    }
  }

  /// Returns a container's probe as its author wrote it; `nil` if it has none or that is unknown.
  ///
  /// - Parameter kind: The field name, such as `livenessProbe`.
  func original(_ kind: String, of container: PodManifest.Container) throws(JSONError) -> JSONNode?
  {
    let probe = try container.node.field(kind)
    guard let request = try probe?.field("httpGet") else { return probe }
    let path = try request.field("path")?.string ?? ""
    // See https://istio.io/latest/docs/ops/configuration/mesh/app-health-check/.
    if path == "/app-health/\(container.name)/\(Self.istioNames[kind] ?? "")" {
      return try istio?.field(path)
    }
    if let port = try request.field("port")?.integer, kumaPorts.contains(port) {
      return try Self.kumaOriginal(of: request, path: path) ?? probe
    }
    return try consul?.containers(named: container.name).first?.node.field(kind) ?? probe
  }

  /// Kuma's paths start with `/PORT`, `/tcp/PORT` or `/grpc/PORT`.
  private static func kumaOriginal(of request: JSONNode, path: String) throws(JSONError)
    -> JSONNode?
  {
    let parts = path.split(separator: "/")
    let field = ["tcp": "tcpSocket", "grpc": "grpc"][parts.first ?? ""]
    guard let port = Int(parts.dropFirst(field == nil ? 0 : 1).first ?? "") else { return nil }
    var action = try JSONValue(request)
    action["port"] = .number(String(port))
    let headers = action["httpHeaders"]?.array ?? []
    action["scheme"] = headers.first { $0["name"] == "X-Kuma-Probes-Scheme" }?["value"]
    let probe: JSONValue = [field ?? "httpGet": action]
    return try JSONDocument(parsing: probe.encoded).root
  }

  private static func parse(_ text: String?) -> JSONNode? {
    text.flatMap { try? JSONDocument(parsing: Array($0.utf8)).root }
  }
}
