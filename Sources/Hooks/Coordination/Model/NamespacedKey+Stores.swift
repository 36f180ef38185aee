import PodContract

extension NamespacedKey {
  /// Whether Pods use this key. The keys of the hooks themselves start with an underscore.
  var isTenantKey: Bool { !namespace.hasPrefix("_") }

  /// The key that health checks use for their test writes. No Kubernetes namespace starts with an
  /// underscore, so it never belongs to a lock or a semaphore.
  static let probe = NamespacedKey(namespace: "_check", key: "probe")
}

/// The encoded form is `<namespace>/<key>`.
extension NamespacedKey: Codable {
  package init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    guard let key = NamespacedKey(parsing: try container.decode(String.self)) else {
      throw DecodingError.dataCorruptedError(
        in: container, debugDescription: "a key must be <namespace>/<key>")
    }
    self = key
  }

  package func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }
}

extension Sequence<NamespacedKey> {
  func sortedByName() -> [NamespacedKey] { sorted { $0.description < $1.description } }
}
