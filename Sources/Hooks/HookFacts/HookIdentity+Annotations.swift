package import JSON
package import PodContract

extension HookIdentity {
  /// Returns the key in a Pod's or a template's annotations, or nil if they do not opt in. A key that
  /// admission would refuse is empty.
  package func guardedKey(in annotations: JSONNode?) -> String? {
    guard (try? annotations?.field(guardAnnotation))?.string == "true" else { return nil }
    return NamespacedKey(untrusted: (try? annotations?.field(keyAnnotation))?.string, in: "").key
  }

  /// Returns what a Pod or a workload asks for, or nil if it opts out or names neither the key nor the opt-in.
  ///
  /// - Parameter levels: The `metadata` of the Pod or the Pod template, and then those around it.
  package func request(in levels: [JSONNode?]) -> (key: String?, isOptedIn: Bool)? {
    let optIn = (try? levels.first??.field("annotations", guardAnnotation))?.string
    if optIn == "false" { return nil }
    let maps = levels.flatMap { level in
      ["annotations", "labels"].compactMap { try? level?.field($0) }
    }
    guard maps.contains(where: { $0.members.contains { namesGuard($0.key) } }) else { return nil }
    return (maps.compactMap { (try? $0.field(keyAnnotation))?.string }.first, optIn == "true")
  }
}

extension NamespacedKey {
  /// Creates a key from an annotation that admission may have refused. An invalid one is empty.
  package init(untrusted key: String?, in namespace: String) {
    self.init(namespace: namespace, key: key.flatMap { Self.isValid(key: $0) ? $0 : nil } ?? "")
  }
}
