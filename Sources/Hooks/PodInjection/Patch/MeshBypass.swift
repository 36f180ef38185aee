import JSON

/// Exempts the sidecar's probe port from a service mesh. The mesh's proxy can start after the sidecar and stop
/// before it, and with strict mTLS it rejects the kubelet's probes.
///
/// An injector reads its annotations only once. It has already run, so this also changes what it
/// made of them. The order of the webhooks does not matter.
struct MeshBypass {
  private typealias Exemption = ServiceMesh.Exemption

  /// Where Consul's injector leaves its settings for the CNI plugin and for the init container.
  private static let consulAnnotation = "consul.hashicorp.com/redirect-traffic-config"
  private static let consulVariable = "CONSUL_REDIRECT_TRAFFIC_CONFIG"
  /// Where Kuma's injector leaves its settings for both, unless it uses options.
  private static let kumaAnnotation = "traffic.kuma.io/transparent-proxy-config"

  private let pod: PodManifest
  private let port: String

  init(pod: PodManifest, port: Int) {
    self.pod = pod
    self.port = String(port)
  }

  /// Writes nothing if the Pod is in no mesh, or has the exemption.
  func write(to patch: inout JSONPatch) throws(JSONError) {
    for mesh in ServiceMesh.all where mesh.includes(pod) {
      let exemption = mesh.inboundPorts
      try writeAnnotations(exemption, to: &patch)
      if !exemption.keys.isEmpty,
        let present = try pod.annotations?.field(Self.kumaAnnotation)?.string
      {
        write(applying(exemption, toYAML: present), as: Self.kumaAnnotation, to: &patch)
        // An option would replace the list in the settings.
        continue
      }
      for setup in pod.containers(named: mesh.setup) {
        try writeArguments(exemption, of: setup, to: &patch)
        try writeEnvironment(exemption, of: setup, to: &patch)
      }
    }
  }

  private func writeAnnotations(_ exemption: Exemption, to patch: inout JSONPatch) throws(JSONError)
  {
    let present = try pod.annotations?.field(exemption.annotation)?.string ?? ""
    let list = Self.adding(exemption.defaults + [port], toList: present)
    if list != present { write(list, as: exemption.annotation, to: &patch) }
    let settings = try pod.annotations?.field(Self.consulAnnotation)?.string
    write(applying(exemption, toJSON: settings), as: Self.consulAnnotation, to: &patch)
  }

  private func write(_ value: String?, as annotation: String, to patch: inout JSONPatch) {
    guard let value else { return }
    patch.add(JSONPointer("metadata", "annotations", annotation)) { $0.string(value) }
  }

  private func writeArguments(
    _ exemption: Exemption, of setup: PodManifest.Container, to patch: inout JSONPatch
  ) throws(JSONError) {
    let present = try setup.node.strings("args")
    // New arguments would replace the image's.
    guard !present.isEmpty, let option = exemption.option else { return }
    var arguments = present
    if let index = arguments.dropLast().lastIndex(of: "--config"), !exemption.keys.isEmpty {
      let settings = arguments[index + 1]
      arguments[index + 1] = applying(exemption, toYAML: settings) ?? settings
    } else if let index = arguments.dropLast().lastIndex(of: option) {
      arguments[index + 1] = Self.adding([port], toList: arguments[index + 1])
    } else if let index = arguments.lastIndex(where: { $0.hasPrefix(option + "=") }) {
      let list = String(arguments[index].dropFirst(option.count + 1))
      arguments[index] = "\(option)=\(Self.adding([port], toList: list))"
    } else {
      arguments += [option, port]
    }
    guard arguments != present else { return }
    patch.add(setup.pointer(["args"]), JSONValue.array(arguments.map(JSONValue.string)).write)
  }

  private func writeEnvironment(
    _ exemption: Exemption, of setup: PodManifest.Container, to patch: inout JSONPatch
  ) throws(JSONError) {
    for (index, variable) in (try setup.node.field("env")?.elements ?? []).enumerated() {
      guard try variable.field("name")?.string == Self.consulVariable,
        let settings = applying(exemption, toJSON: try variable.field("value")?.string)
      else { continue }
      patch.add(setup.pointer(["env", String(index), "value"])) { $0.string(settings) }
    }
  }

  /// Returns a comma-separated list with `entries`. It is unchanged if it has them.
  private static func adding(_ entries: [String], toList text: String) -> String {
    let list = text.split { $0 == "," || $0 == " " }.map(String.init)
    let missing = entries.filter { !list.contains($0) }
    return missing.isEmpty || list.contains("*") ? text : (list + missing).joined(separator: ",")
  }

  /// Returns `nil` if `text` is not a JSON object, or needs no change.
  private func applying(_ exemption: Exemption, toJSON text: String?) -> String? {
    guard let member = exemption.member, let text, var settings = try? JSONValue(parsing: text),
      settings.object != nil
    else { return nil }
    let list = settings[member]?.array ?? []
    if list.contains(.string(port)) { return nil }
    settings[member] = .array(list + [.string(port)])
    return String(decoding: settings.encoded, as: UTF8.self)
  }

  /// Edits YAML in the block style that Kuma writes. Returns `nil` if `text` has another style, or
  /// needs no change.
  private func applying(_ exemption: Exemption, toYAML text: String) -> String? {
    var lines = text.split(separator: "\n").map(String.init).filter { $0 != "{}" }
    guard lines.first.map({ $0.first?.isLetter == true && $0.contains(":") }) ?? true else {
      return nil
    }
    var start = 0
    var indent = ""
    for (depth, key) in exemption.keys.enumerated() {
      indent = String(repeating: "  ", count: depth)
      let header = "\(indent)\(key):"
      let found = lines[start...].prefix { $0.hasPrefix(indent) }.firstIndex {
        $0.hasPrefix(header)
      }
      if found == nil { lines.insert(header, at: start) }
      start = (found ?? start) + 1
      guard lines[start - 1] == header else { return nil }
    }
    if lines.dropFirst(start).first?.hasPrefix("\(indent)  - ") == true { indent += "  " }
    let item = "\(indent)- \(port)"
    if lines[start...].prefix(while: { $0.hasPrefix("\(indent)- ") }).contains(item) { return nil }
    lines.insert(item, at: start)
    return lines.joined(separator: "\n") + "\n"
  }
}
