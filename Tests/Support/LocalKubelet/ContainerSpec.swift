import JSON
import LocalServers

/// What stands in for the parts of Kubernetes that a Pod's containers share.
struct PodSandbox: Sendable {
  /// Contains the `emptyDir` volumes and the termination logs.
  let directory: String
  let executables: HookExecutables
  /// The values of `fieldRef` paths.
  var fields: [String: String] = [:]
  /// The local port for each probe port of a hook's sidecar. All local Pods share one network.
  var ports: [Int: Int] = [:]

  func volume(_ name: String) -> String { "\(directory)/\(name)" }
}

/// Maps the paths in a container to those on this machine.
struct ContainerPaths: Sendable {
  private let mounts: [(path: String, local: String)]

  init(_ container: JSONValue, in sandbox: PodSandbox) {
    let volumes = (container["volumeMounts"]?.array ?? []).map { mount in
      (mount["mountPath"]?.string ?? "", sandbox.volume(mount["name"]?.string ?? ""))
    }
    // The programs in the hooks' images.
    let programs = HookProgram.allCases.map { "\($0.rawValue)-hook" } + ["pod-supervisor"]
    mounts = volumes + programs.map { ("/\($0)", "\(sandbox.executables.directory)/\($0)") }
  }

  /// Maps a word of a command line if it is a path in a mount, and otherwise returns it unchanged.
  func local(_ word: String) -> String {
    let mount = mounts.first { word == $0.path || word.hasPrefix("\($0.path)/") }
    return mount.map { $0.local + word.dropFirst($0.path.count) } ?? word
  }
}

/// A container, translated so that it can run as a process of this machine.
struct ContainerSpec: Sendable {
  enum Kind: Sendable {
    /// An init container that runs to completion.
    case initContainer
    /// An init container with `restartPolicy: Always`.
    case nativeSidecar
    case regular
  }

  /// The line that a container prints just before its own command starts.
  static let startMarker = "local kubelet: the command starts"

  let name: String
  let kind: Kind
  /// Whether this is a hook's sidecar. It is recognized by its arguments, because its name depends
  /// on the variant.
  let isHookSidecar: Bool
  /// The program and its arguments.
  let command: [String]
  /// References to the Pod's own fields are resolved.
  let environment: [String: String]
  /// The file to which supervisors write the termination message.
  let terminationLog: String
  /// The command of an `exec` postStart hook.
  let postStart: [String]?
  let startupProbe: Probe?
  let livenessProbe: Probe?
  let readinessProbe: Probe?
  /// The local TCP port of a hook's sidecar.
  let probePort: Int?

  init(_ container: JSONValue, isInit: Bool, in sandbox: PodSandbox) {
    let name = container["name"]?.string ?? ""
    let environment = Self.environment(container, sandbox.fields)
    let paths = ContainerPaths(container, in: sandbox)
    self.name = name
    self.environment = environment
    let isRestartable = container["restartPolicy"]?.string == "Always"
    kind = isInit ? isRestartable ? .nativeSidecar : .initContainer : .regular
    isHookSidecar = container["args"]?.array?.first?.string == "sidecar"
    terminationLog = "\(sandbox.directory)/\(name).termination-log"
    probePort = Self.probePort(of: container).flatMap { sandbox.ports[$0] }
    let words = ((container["command"]?.strings ?? []) + (container["args"]?.strings ?? [])).map {
      paths.local(Self.expand($0, environment))
    }
    if isHookSidecar {
      // The last occurrence of an option wins.
      command =
        [sandbox.executables[HookProgram(naming: name) ?? .exactlyOne]] + words
        + (probePort.map { ["--probe-address", "127.0.0.1:\($0)"] } ?? [])
    } else {
      command = Self.observed(words[...], terminationLog: terminationLog)
    }
    postStart = container["lifecycle"]?["postStart"]?["exec"]?["command"]?.strings.map(paths.local)
    startupProbe = Probe(container["startupProbe"], ports: sandbox.ports, paths: paths)
    livenessProbe = Probe(container["livenessProbe"], ports: sandbox.ports, paths: paths)
    readinessProbe = Probe(container["readinessProbe"], ports: sandbox.ports, paths: paths)
  }

  /// The TCP port in a hook sidecar's `--probe-address`; `nil` for a Unix socket.
  static func probePort(of container: JSONValue) -> Int? {
    let arguments = container["args"]?.strings ?? []
    guard arguments.first == "sidecar",
      let address = arguments.drop(while: { $0 != "--probe-address" }).dropFirst().first,
      !address.hasPrefix("unix:")
    else { return nil }
    return address.split(separator: ":").last.flatMap { Int($0) }
  }

  /// Makes the command print ``startMarker`` once all supervisors around it have let it start, and
  /// gives each supervisor the termination log. `pod-supervisor install` is not an application.
  private static func observed(_ words: ArraySlice<String>, terminationLog: String) -> [String] {
    guard words.first?.hasSuffix("/pod-supervisor") == true else {
      return ["/bin/sh", "-c", "echo '\(startMarker)'; exec \"$@\"", "container"] + words
    }
    guard let end = words.firstIndex(of: "--") else { return Array(words) }
    return Array(words[..<end]) + ["--termination-log", terminationLog, "--"]
      + observed(words[(end + 1)...], terminationLog: terminationLog)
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
}

extension JSONValue {
  /// The strings in an array.
  var strings: [String] { array?.compactMap(\.string) ?? [] }
}
