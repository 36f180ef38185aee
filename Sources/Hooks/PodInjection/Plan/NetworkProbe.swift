import JSON

/// An `httpGet`, `grpc` or `tcpSocket` probe that connects to its own Pod.
struct NetworkProbe {
  /// The name of the container that has the probe.
  let container: String
  /// The field name, such as `livenessProbe`.
  let kind: String
  /// `http`, `grpc` or `tcp`.
  let scheme: String
  let port: Int
  let usesTLS: Bool
  let userAgent: String?

  var isReadiness: Bool { kind == "readinessProbe" }

  /// Each probe's field, with the last path component that Istio gives it.
  private static let kinds = [
    ("startupProbe", "startupz"), ("livenessProbe", "livez"), ("readinessProbe", "readyz"),
  ]
  private static let actions = [("httpGet", "http"), ("grpc", "grpc"), ("tcpSocket", "tcp")]

  /// The network probes of all containers.
  static func all(in pod: PodManifest) throws(JSONError) -> [NetworkProbe] {
    let istioProbes = try istioProbes(in: pod)
    var probes: [NetworkProbe] = []
    for container in pod.containers {
      for (kind, istioName) in kinds {
        guard var probe = try container.node.field(kind) else { continue }
        let istioPath = "/app-health/\(container.name)/\(istioName)"
        if try probe.field("httpGet", "path")?.string == istioPath {
          // Istio's agent receives this probe and forwards it to the original port.
          guard let original = istioProbes[istioPath] else { continue }
          probe = original
        }
        for (field, scheme) in actions {
          guard let action = try probe.field(field),
            let port = try port(of: action, container, pod.isHostNetwork)
          else { continue }
          probes.append(
            NetworkProbe(
              container: container.name, kind: kind, scheme: scheme, port: port,
              usesTLS: try action.field("scheme")?.string == "HTTPS",
              userAgent: try userAgent(of: action)))
        }
      }
    }
    return probes
  }

  /// The originals of the probes that Istio has redirected to its agent, by their new path.
  ///
  /// See https://istio.io/latest/docs/ops/configuration/mesh/app-health-check/.
  private static func istioProbes(in pod: PodManifest) throws(JSONError) -> [String: JSONNode] {
    var originals: [String: JSONNode] = [:]
    let proxy = pod.containers.first { $0.name == "istio-proxy" }
    for variable in try proxy?.node.field("env")?.elements ?? []
    where try variable.field("name")?.string == "ISTIO_KUBE_APP_PROBERS" {
      let text = try variable.field("value")?.string ?? ""
      let probes = try? JSONDocument(parsing: Array(text.utf8)).root
      for (path, probe) in probes?.members ?? [] { originals[path] = probe }
    }
    return originals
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
    of action: JSONNode, _ container: PodManifest.Container, _ isHostNetwork: Bool
  ) throws(JSONError) -> Int? {
    let host = try action.field("host")?.string ?? ""
    guard host.isEmpty || (isHostNetwork && ["127.0.0.1", "::1", "localhost"].contains(host))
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
