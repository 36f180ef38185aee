/// The keys that begin with any of some prefixes.
package struct KeyPrefixes: Sendable {
  private let prefixes: [String]

  package init(_ prefixes: [String]) { self.prefixes = prefixes }

  package var isEmpty: Bool { prefixes.isEmpty }

  func contains(_ key: ObjectKey) -> Bool {
    prefixes.contains { key.text.utf8.starts(with: $0.utf8) }
  }
}
