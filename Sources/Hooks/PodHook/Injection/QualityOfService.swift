import JSON

/// Determines whether a Pod has the Guaranteed QoS class.
///
/// See https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/.
enum QualityOfService {
  /// - Parameter containers: The Pod's containers, excluding the hook's own sidecar.
  static func isGuaranteed(
    _ pod: PodManifest, _ containers: [PodManifest.Container]
  ) throws(JSONError) -> Bool {
    // Pod-level resources take precedence.
    if let resources = try pod.spec?.field("resources") {
      let hasLimits = try resources.field("limits") != nil
      let hasRequests = try resources.field("requests") != nil
      if hasLimits || hasRequests { return try isGuaranteed(resources) }
    }
    guard !containers.isEmpty else { return false }
    for container in containers {
      guard let resources = try container.node.field("resources"), try isGuaranteed(resources)
      else { return false }
    }
    return true
  }

  /// Whether CPU and memory have limits, with requests that are equal or omitted.
  private static func isGuaranteed(_ resources: JSONNode) throws(JSONError) -> Bool {
    for resource in ["cpu", "memory"] {
      guard let limit = try resources.field("limits", resource) else { return false }
      if let request = try resources.field("requests", resource), text(request) != text(limit) {
        return false
      }
    }
    return true
  }

  /// A quantity can be a JSON string or number. Comparing the text is enough, because the API
  /// server normalizes notations such as `1000m` before admission.
  private static func text(_ quantity: JSONNode) -> String? {
    quantity.string ?? quantity.number
  }
}
