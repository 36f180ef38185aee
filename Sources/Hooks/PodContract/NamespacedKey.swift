/// The name of a lock or a semaphore: a key in a Kubernetes namespace.
package struct NamespacedKey: Sendable, Hashable, CustomStringConvertible {
  /// The longest ``key`` that a Pod may use, in UTF-8 bytes.
  package static let maximumKeyBytes = 4096

  /// The namespace of the Pods that share the key.
  package let namespace: String
  /// The value of the `key` annotation.
  package let key: String

  package init(namespace: String, key: String) {
    self.namespace = namespace
    self.key = key
  }

  /// Parses `<namespace>/<key>`. The key may contain slashes.
  ///
  /// - Returns: Nil if there is no slash, or either part is empty.
  package init?(parsing text: String) {
    // Search bytes, because a combining character at the start of the key would merge with the
    // slash.
    guard let slash = text.utf8.firstIndex(of: UInt8(ascii: "/")) else { return nil }
    namespace = String(text[..<slash])
    key = String(text[text.utf8.index(after: slash)...])
    if namespace.isEmpty || key.isEmpty { return nil }
  }

  /// Whether a Pod may use this ``key``. It becomes a process argument, so it cannot contain NUL.
  package static func isValid(key: String) -> Bool {
    (1...maximumKeyBytes).contains(key.utf8.count) && !key.utf8.contains(0)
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

  /// `<namespace>/<key>`.
  package var description: String { "\(namespace)/\(key)" }
}
