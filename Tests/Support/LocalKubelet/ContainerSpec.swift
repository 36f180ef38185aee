import JSON
import LocalServers

/// The fields of a container that the local kubelet uses.
struct ContainerSpec: Sendable {
  let name: String
  let command: [String]
  var arguments: [String]
  /// References to the Pod's own fields are resolved.
  let environment: [String: String]
  let isInit: Bool
  /// An init container with `restartPolicy: Always`: a native sidecar.
  let isNativeSidecar: Bool
  var startupProbe: Probe?
  /// Kept only if it targets a hook's sidecar, because local applications have no ports.
  var livenessProbe: Probe?
  /// Exit codes on which all containers of the Pod start again (`RestartAllContainers`).
  let restartAllCodes: Set<Int32>

  /// Whether this is a hook's sidecar, which runs as a real process. It is recognized by its
  /// arguments, because its name depends on the variant.
  var isHookSidecar: Bool { arguments.first == "sidecar" }

  /// The hook that this sidecar belongs to.
  var hook: HookProgram { HookProgram(naming: name) ?? .exactlyOne }

  /// Whether other containers wait for its startup probe.
  var isGate: Bool { isHookSidecar && isNativeSidecar }

  init(_ container: JSONValue, isInit: Bool, fields: [String: String]) {
    name = container["name"]?.string ?? ""
    let environment = Self.environment(container, fields)
    self.environment = environment
    command = (container["command"]?.array ?? []).compactMap(\.string).map {
      Self.expand($0, environment)
    }
    arguments = (container["args"]?.array ?? []).compactMap(\.string).map {
      Self.expand($0, environment)
    }
    self.isInit = isInit
    isNativeSidecar = isInit && container["restartPolicy"]?.string == "Always"
    startupProbe = container["startupProbe"].flatMap(Probe.init)
    livenessProbe = container["livenessProbe"].flatMap(Probe.init)
    restartAllCodes = Self.restartAllCodes(container)
  }

  private static func environment(
    _ container: JSONValue, _ fields: [String: String]
  ) -> [String: String] {
    var environment: [String: String] = [:]
    for variable in container["env"]?.array ?? [] {
      guard let name = variable["name"]?.string else { continue }
      if let path = variable["valueFrom"]?["fieldRef"]?["fieldPath"]?.string {
        environment[name] = fields[path]
      } else {
        environment[name] = variable["value"]?.string ?? ""
      }
    }
    return environment
  }

  private static func restartAllCodes(_ container: JSONValue) -> Set<Int32> {
    var codes: Set<Int32> = []
    for rule in container["restartPolicyRules"]?.array ?? []
    where rule["action"]?.string == "RestartAllContainers"
      && rule["exitCodes"]?["operator"]?.string == "In"
    {
      for value in rule["exitCodes"]?["values"]?.array ?? [] {
        if let code = value.integer { codes.insert(Int32(truncatingIfNeeded: code)) }
      }
    }
    return codes
  }

  // MARK: - Arguments

  /// Replaces `$(NAME)` by the container's variables and `$$` by `$`, as the kubelet does;
  /// references to unknown names stay as they are.
  static func expand(_ text: String, _ environment: [String: String]) -> String {
    var expanded = ""
    var rest = Substring(text)
    while let dollar = rest.firstIndex(of: "$") {
      expanded += rest[..<dollar]
      rest = rest[rest.index(after: dollar)...]
      if rest.first == "$" {
        expanded += "$"
        rest = rest.dropFirst()
      } else if rest.first == "(", let end = rest.firstIndex(of: ")"),
        let value = environment[String(rest[rest.index(after: rest.startIndex)..<end])]
      {
        expanded += value
        rest = rest[rest.index(after: end)...]
      } else {
        expanded += "$"
      }
    }
    return expanded + rest
  }

  /// Moves the probe server to a free port, because all local Pods share one network namespace.
  /// Updates both `--probe-address` and the startup probe.
  ///
  /// - Returns: The old and new ports, or `nil` if the container listens on a Unix socket.
  mutating func moveProbe() throws -> (from: Int, to: Int)? {
    let flag = "--probe-address"
    var address = ":65531"
    var place = arguments.endIndex
    for (index, argument) in arguments.enumerated() {
      if argument == flag, index + 1 < arguments.count {
        address = arguments[index + 1]
        place = index
        arguments.removeSubrange(index...index + 1)
        break
      } else if argument.hasPrefix("\(flag)=") {
        address = String(argument.dropFirst(flag.count + 1))
        place = index
        arguments.remove(at: index)
        break
      }
    }
    guard !address.hasPrefix("unix:"), let old = Int(address.split(separator: ":").last ?? "")
    else {
      arguments.insert(contentsOf: [flag, address], at: place)
      return nil
    }
    let new = try FreePort.next()
    arguments.insert(contentsOf: [flag, "127.0.0.1:\(new)"], at: place)
    startupProbe = startupProbe?.moved(from: old, to: new)
    return (old, new)
  }
}

extension ContainerSpec {
  /// The containers of a Pod in the order in which they start; `fields` holds the values of
  /// `fieldRef` paths.
  static func all(in pod: JSONValue, fields: [String: String]) -> [ContainerSpec] {
    let spec = pod["spec"]
    return (spec?["initContainers"]?.array ?? []).map {
      ContainerSpec($0, isInit: true, fields: fields)
    }
      + (spec?["containers"]?.array ?? []).map {
        ContainerSpec($0, isInit: false, fields: fields)
      }
  }
}
