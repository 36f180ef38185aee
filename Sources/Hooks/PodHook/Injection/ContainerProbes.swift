import JSON

/// How a container's probes and lifecycle hooks behave while its supervisor waits for the lease.
struct ContainerProbes {
  /// A network probe that fails while the supervisor waits.
  struct Unanswerable {
    /// The field name, such as `livenessProbe`.
    let kind: String
    /// What to change, as the end of a sentence about the probe.
    let advice: String
  }

  /// What all containers of a Pod share.
  struct Network {
    let isHost: Bool
    /// The ports that any container declares.
    private(set) var declaredPorts: Set<Int> = []
    /// The originals of the probes that Istio has redirected to its agent, by their new path.
    ///
    /// See https://istio.io/latest/docs/ops/configuration/mesh/app-health-check/.
    private(set) var istioProbes: [String: JSONNode] = [:]

    init(_ pod: PodManifest) throws(JSONError) {
      isHost = pod.isHostNetwork
      for container in pod.containers {
        declaredPorts.formUnion(try PodManifest.ports(of: container.node, probes: []))
      }
      let proxy = pod.containers.first { $0.name == "istio-proxy" }
      for variable in try proxy?.node.field("env")?.elements ?? []
      where try variable.field("name")?.string == "ISTIO_KUBE_APP_PROBERS" {
        let text = try variable.field("value")?.string ?? ""
        let probes = try? JSONDocument(parsing: Array(text.utf8)).root
        for (path, probe) in probes?.members ?? [] { istioProbes[path] = probe }
      }
    }
  }

  /// The values of the supervisor's `--probe` option, such as `http:8080`.
  private(set) var listeners: [String] = []
  /// The `User-Agent` headers that probes set. The supervisor recognizes HTTP probes by this header.
  private(set) var userAgents: [String] = []
  private(set) var unanswerable: [Unanswerable] = []
  /// Whether waiting uses up something that the kubelet provides once per start: the postStart
  /// hook, the startup probe, or the liveness probe's initial delay.
  let isWaitSensitive: Bool
  let hasHTTPPostStart: Bool

  /// Each probe's field, with the last path component that Istio gives it.
  private static let kinds = [
    ("startupProbe", "startupz"), ("livenessProbe", "livez"), ("readinessProbe", "readyz"),
  ]
  private static let actions = [("httpGet", "http"), ("grpc", "grpc"), ("tcpSocket", "tcp")]
  private static let defaultPeriod = 10

  init(_ container: PodManifest.Container, in network: Network) throws(JSONError) {
    let postStart = try container.node.field("lifecycle", "postStart")
    let liveness = try container.node.field("livenessProbe")
    let delay = try liveness?.field("initialDelaySeconds")?.integer ?? 0
    let period = try liveness?.field("periodSeconds")?.integer ?? Self.defaultPeriod
    let hasStartupProbe = try container.node.field("startupProbe")?.isObject == true
    isWaitSensitive = postStart?.isObject == true || hasStartupProbe || delay > period
    hasHTTPPostStart = try postStart?.field("httpGet")?.isObject == true

    var targets: [(scheme: String, port: Int)] = []
    for (kind, istioName) in Self.kinds {
      guard var probe = try container.node.field(kind) else { continue }
      let istioPath = "/app-health/\(container.name)/\(istioName)"
      if try probe.field("httpGet", "path")?.string == istioPath {
        // Istio's agent receives this probe and forwards it to the original port.
        guard let original = network.istioProbes[istioPath] else { continue }
        probe = original
      }
      for (field, scheme) in Self.actions {
        guard let action = try probe.field(field),
          let port = try Self.port(of: action, container, network)
        else { continue }
        let isDeclared = try PodManifest.ports(of: container.node, probes: []).contains(port)
        // The port belongs to another container.
        if !isDeclared, network.declaredPorts.contains(port) { continue }
        if try action.field("scheme")?.string == "HTTPS" {
          unanswerable.append(.init(kind: kind, advice: "uses HTTPS; use HTTP, tcpSocket or exec"))
        } else if network.isHost, !isDeclared {
          // Only a declared port keeps other Pods that bind it off this node.
          unanswerable.append(.init(kind: kind, advice: "uses host port \(port); add it to ports"))
        } else {
          targets.append((scheme, port))
          if let agent = try Self.userAgent(of: action) { userAgents.append(agent) }
        }
      }
    }
    for (scheme, port) in targets where !listeners.contains("\(scheme):\(port)") {
      // Any listener satisfies a TCP probe.
      if scheme == "tcp", targets.contains(where: { $0.port == port && $0.scheme != "tcp" }) {
        continue
      }
      listeners.append("\(scheme):\(port)")
    }
  }

  /// Whether the kubelet would restart the container, or skip part of its start, if it had to wait.
  var needsStartupGate: Bool {
    isWaitSensitive || unanswerable.contains { $0.kind != "readinessProbe" }
  }

  /// The first `User-Agent` header, unless the supervisor would take it for an option.
  private static func userAgent(of action: JSONNode) throws(JSONError) -> String? {
    for header in try action.field("httpHeaders")?.elements ?? []
    where try header.field("name")?.string?.lowercased() == "user-agent" {
      let value = try header.field("value")?.string ?? ""
      return value.hasPrefix("--") ? nil : value
    }
    return nil
  }

  /// The port that a probe connects to; `nil` if it is unknown or on another host.
  private static func port(
    of action: JSONNode, _ container: PodManifest.Container, _ network: Network
  ) throws(JSONError) -> Int? {
    let host = try action.field("host")?.string ?? ""
    guard host.isEmpty || (network.isHost && ["127.0.0.1", "::1", "localhost"].contains(host))
    else { return nil }
    let target = try action.field("port")
    var port = target?.integer
    if let name = target?.string {
      for declared in try container.node.field("ports")?.elements ?? []
      where try declared.field("name")?.string == name {
        port = try declared.field("containerPort")?.integer
      }
    }
    guard let port, (1...65535).contains(port) else { return nil }
    return port
  }
}
