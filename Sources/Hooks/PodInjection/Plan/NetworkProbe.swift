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

  private static let kinds = ["startupProbe", "livenessProbe", "readinessProbe"]
  private static let actions = [("httpGet", "http"), ("grpc", "grpc"), ("tcpSocket", "tcp")]

  /// The network probes of all containers.
  static func all(in pod: PodManifest) throws(JSONError) -> [NetworkProbe] {
    let redirected = try RedirectedProbes(in: pod)
    var probes: [NetworkProbe] = []
    for container in pod.containers {
      for kind in kinds {
        guard let probe = try redirected.original(kind, of: container) else { continue }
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
