import JSON

/// Exempts the sidecar's traffic from a service mesh. The mesh's proxy can start after the sidecar
/// and stop before it, and with strict mTLS it rejects the kubelet's probes.
///
/// An injector reads its annotations only once. It has already run, so this also changes what it
/// made of them. The order of the webhooks does not matter.
struct MeshBypass {
  let pod: PodManifest
  let inboundPorts: [Int]
  let outboundPorts: [Int]
  /// In CIDR notation.
  let outboundRanges: [String]

  private typealias Change = (exemption: ServiceMesh.Exemption, entries: [String])

  /// Where Consul's injector leaves its settings for the CNI plugin and for the init container.
  private static let consulAnnotation = "consul.hashicorp.com/redirect-traffic-config"
  private static let consulVariable = "CONSUL_REDIRECT_TRAFFIC_CONFIG"
  /// Where Kuma's injector leaves its settings for both, unless it uses options.
  private static let kumaAnnotation = "traffic.kuma.io/transparent-proxy-config"

  /// Writes nothing if the Pod is in no mesh, or has the exemptions.
  func write(to patch: inout JSONPatch) throws(JSONError) {
    for mesh in ServiceMesh.all where mesh.includes(pod) {
      var changes: [Change] = [
        (mesh.inboundPorts, inboundPorts.map(String.init)),
        (mesh.outboundPorts, outboundPorts.map(String.init)),
      ]
      if let ranges = mesh.outboundRanges { changes.append((ranges, outboundRanges)) }
      changes.removeAll { $0.entries.isEmpty }
      try writeAnnotations(changes, to: &patch)
      if let present = try pod.annotations?.field(Self.kumaAnnotation)?.string {
        write(Self.applying(changes, toYAML: present), as: Self.kumaAnnotation, to: &patch)
        // An option would replace the list in the settings.
        changes.removeAll { !$0.exemption.keys.isEmpty }
      }
      for setup in pod.containers(named: mesh.setup) {
        try writeArguments(changes, of: setup, to: &patch)
        try writeEnvironment(changes, of: setup, to: &patch)
      }
    }
  }

  private func writeAnnotations(_ changes: [Change], to patch: inout JSONPatch) throws(JSONError) {
    for (exemption, entries) in changes {
      let present = try pod.annotations?.field(exemption.annotation)?.string ?? ""
      let list = Self.adding(exemption.defaults + entries, toList: present)
      if list != present { write(list, as: exemption.annotation, to: &patch) }
    }
    let present = try pod.annotations?.field(Self.consulAnnotation)?.string
    write(Self.applying(changes, toJSON: present), as: Self.consulAnnotation, to: &patch)
  }

  private func write(_ value: String?, as annotation: String, to patch: inout JSONPatch) {
    guard let value else { return }
    patch.add(JSONPointer("metadata", "annotations", annotation)) { $0.string(value) }
  }

  private func writeArguments(
    _ changes: [Change], of setup: PodManifest.Container, to patch: inout JSONPatch
  ) throws(JSONError) {
    let present = try setup.node.strings("args")
    // New arguments would replace the image's.
    guard !present.isEmpty else { return }
    var arguments = present
    for (exemption, entries) in changes {
      guard let option = exemption.option else { continue }
      if let index = arguments.dropLast().lastIndex(of: "--config"), !exemption.keys.isEmpty {
        let settings = arguments[index + 1]
        arguments[index + 1] = Self.applying(changes, toYAML: settings) ?? settings
      } else if let index = arguments.dropLast().lastIndex(of: option) {
        arguments[index + 1] = Self.adding(entries, toList: arguments[index + 1])
      } else if let index = arguments.lastIndex(where: { $0.hasPrefix(option + "=") }) {
        let list = String(arguments[index].dropFirst(option.count + 1))
        arguments[index] = "\(option)=\(Self.adding(entries, toList: list))"
      } else {
        arguments += [option, entries.joined(separator: ",")]
      }
    }
    guard arguments != present else { return }
    patch.add(setup.pointer(["args"]), JSONValue.array(arguments.map(JSONValue.string)).write)
  }

  private func writeEnvironment(
    _ changes: [Change], of setup: PodManifest.Container, to patch: inout JSONPatch
  ) throws(JSONError) {
    for (index, variable) in (try setup.node.field("env")?.elements ?? []).enumerated() {
      guard try variable.field("name")?.string == Self.consulVariable,
        let settings = Self.applying(changes, toJSON: try variable.field("value")?.string)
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
  private static func applying(_ changes: [Change], toJSON text: String?) -> String? {
    guard let text, let present = try? JSONValue(parsing: text), present.object != nil else {
      return nil
    }
    var settings = present
    for (exemption, entries) in changes {
      guard let member = exemption.member else { continue }
      let list = present[member]?.array ?? []
      settings[member] = .array(list + entries.map(JSONValue.string).filter { !list.contains($0) })
    }
    return settings == present ? nil : String(decoding: settings.encoded, as: UTF8.self)
  }

  /// Edits YAML in the block style that Kuma writes. Returns `nil` if `text` has another style, or
  /// needs no change.
  private static func applying(_ changes: [Change], toYAML text: String) -> String? {
    let present = text.split(separator: "\n").map(String.init).filter { $0 != "{}" }
    guard present.first.map({ $0.first?.isLetter == true && $0.contains(":") }) ?? true else {
      return nil
    }
    var lines = present
    for (exemption, entries) in changes where !exemption.keys.isEmpty {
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
      let items = Array(lines[start...].prefix { $0.hasPrefix("\(indent)- ") })
      let missing = entries.map { "\(indent)- \($0)" }.filter { !items.contains($0) }
      lines.insert(contentsOf: missing, at: start)
    }
    return lines == present ? nil : lines.joined(separator: "\n") + "\n"
  }
}
