/// The name of a lock or a semaphore: a key in a Kubernetes namespace.
package struct NamespacedKey: Sendable, Hashable, CustomStringConvertible {
  /// The longest ``key`` that a Pod may use, in UTF-8 bytes.
  package static let maximumKeyBytes = 4096

  package let namespace: String
  package let key: String

  package init(namespace: String, key: String) {
    self.namespace = namespace
    self.key = key
  }

  /// Parses `<namespace>/<key>`. The key may contain slashes.
  package init?(parsing text: String) {
    // Search bytes, because a combining character at the start of the key would merge with the
    // slash.
    guard let slash = text.utf8.firstIndex(of: UInt8(ascii: "/")) else { return nil }
    namespace = String(text[..<slash])
    key = String(text[text.utf8.index(after: slash)...])
    if namespace.isEmpty || key.isEmpty { return nil }
  }

  /// Compares bytes, as Redis and etcd do, and not Unicode equivalence.
  package static func == (left: NamespacedKey, right: NamespacedKey) -> Bool {
    left.namespace.utf8.elementsEqual(right.namespace.utf8)
      && left.key.utf8.elementsEqual(right.key.utf8)
  }

  package func hash(into hasher: inout Hasher) {
    for text in [namespace, key] {
      var text = text
      text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
      hasher.combine(0 as UInt8)
    }
  }

  package var description: String { "\(namespace)/\(key)" }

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
