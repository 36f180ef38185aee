import JSON
package import Kubernetes
package import PodContract

extension KeyLimits {
  /// Reads the ConfigMap `<service>-limits`, which the chart writes. Without it, there are no limits.
  ///
  /// - Throws: `KubernetesError` if the request fails, or the limits are invalid.
  package static func read(
    ofService service: String, in namespace: String, with client: KubernetesClient
  ) async throws(KubernetesError) -> KeyLimits {
    let text = try await client.value("limits", ofConfigMap: "\(service)-limits", in: namespace)
    return try KeyLimits(parsing: text ?? "[]")
  }

  /// Parses a JSON array of objects with `namespace`, `key`, `length` and optionally `sharedWith`.
  init(parsing text: String) throws(KubernetesError) {
    let invalid = KubernetesError(
      .malformed,
      "limits must be a JSON array of objects with a namespace, a key, a length from 1 to "
        + "\(PermitTerms.lengthRange.upperBound) and optionally an array sharedWith, and must name "
        + "each key once for each namespace")
    guard let items = (try? JSONValue(parsing: text))?.array else { throw invalid }
    self.init()
    for item in items {
      guard let owner = item["namespace"]?.string, let name = item["key"]?.string,
        let length = item["length"]?.integer, PermitTerms.lengthRange.contains(length),
        let others = (item["sharedWith"] ?? []).array
      else { throw invalid }
      let key = NamespacedKey(namespace: owner, key: name)
      guard lengths.updateValue(length, forKey: key) == nil else { throw invalid }
      for other in others {
        guard let namespace = other.string,
          aliases.updateValue(key, forKey: NamespacedKey(namespace: namespace, key: name)) == nil
        else { throw invalid }
      }
    }
    guard aliases.keys.allSatisfy({ lengths[$0] == nil }) else { throw invalid }
  }
}
