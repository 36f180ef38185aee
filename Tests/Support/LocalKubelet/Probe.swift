import JSON

/// A container's startup, liveness or readiness probe.
struct Probe: Sendable, Hashable {
  enum Action: Sendable, Hashable {
    case http(path: String, port: Int)
    case exec([String])
  }

  let action: Action
  let timeoutSeconds: Int
  let failureThreshold: Int

  /// Returns `nil` for a network probe that does not target a hook's sidecar, because local
  /// applications have no ports.
  init?(_ probe: JSONValue?, ports: [Int: Int], paths: ContainerPaths) {
    guard let probe else { return nil }
    if let path = probe["httpGet"]?["path"]?.string,
      let port = probe["httpGet"]?["port"]?.integer.flatMap({ ports[$0] })
    {
      action = .http(path: path, port: port)
    } else if let command = probe["exec"]?["command"] {
      action = .exec(command.strings.map(paths.local))
    } else {
      return nil
    }
    timeoutSeconds = probe["timeoutSeconds"]?.integer ?? 1
    failureThreshold = probe["failureThreshold"]?.integer ?? 3
  }
}
