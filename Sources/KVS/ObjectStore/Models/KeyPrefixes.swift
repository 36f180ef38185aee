/// The keys that begin with any of some prefixes.
package struct KeyPrefixes: Sendable {
  let prefixes: [String]

  package init(_ prefixes: [String]) { self.prefixes = prefixes }

  package func contains(_ key: ObjectKey) -> Bool {
    prefixes.contains { key.text.utf8.starts(with: $0.utf8) }
  }

  /// Returns the names that these keys have behind a ``PrefixedObjectStore``.
  package func below(_ directory: String) -> KeyPrefixes {
    KeyPrefixes(prefixes.map { directory + $0 })
  }
}
