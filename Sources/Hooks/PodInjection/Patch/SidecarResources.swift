import JSON

/// The sidecar's requests and limits in one Pod. They preserve the Pod's QoS class.
///
/// See https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/.
struct SidecarResources {
  private var entries: [(name: String, request: String, limit: String?)]

  /// - Parameter containers: The Pod's containers, excluding the hook's own.
  init(
    _ template: SidecarTemplate, pod: PodManifest, containers: [PodManifest.Container]
  ) throws(JSONError) {
    let ordinary: [(name: String, request: String, limit: String?)] = [
      ("cpu", template.cpuRequest, template.cpuLimit),
      ("memory", template.memoryRequest, template.memoryLimit),
    ]
    // The sidecar shares the Pod-level resources. Values of its own might not fit into them.
    let podLevel = try pod.spec?.field("resources")
    entries = []
    for entry in ordinary {
      let request = try podLevel?.field("requests", entry.name)
      let limit = try podLevel?.field("limits", entry.name)
      if request == nil, limit == nil { entries.append(entry) }
    }
    // Any Pod-level value overrides the containers' values for the QoS class.
    guard entries.count == ordinary.count, try Self.areGuaranteed(containers) else { return }
    let cpu = template.cpuLimit ?? template.guaranteedCPU
    entries = [("cpu", cpu, cpu), ("memory", template.memoryLimit, template.memoryLimit)]
  }

  func write(to resources: inout JSONWriter) {
    resources.object("requests") { requests in
      for entry in entries { requests.field(entry.name, entry.request) }
    }
    resources.object("limits") { limits in
      for case (let name, _, let limit?) in entries { limits.field(name, limit) }
    }
  }

  /// Whether each container has CPU and memory limits, with requests that are equal or omitted.
  private static func areGuaranteed(
    _ containers: [PodManifest.Container]
  ) throws(JSONError) -> Bool {
    for container in containers {
      let resources = try container.node.field("resources")
      for name in ["cpu", "memory"] {
        guard let limit = try resources?.field("limits", name) else { return false }
        if let request = try resources?.field("requests", name), text(request) != text(limit) {
          return false
        }
      }
    }
    return !containers.isEmpty
  }

  /// A quantity can be a JSON string or number. Comparing the text is enough, because the API
  /// server normalizes notations such as `1000m` before admission.
  private static func text(_ quantity: JSONNode) -> String? {
    quantity.string ?? quantity.number
  }
}
