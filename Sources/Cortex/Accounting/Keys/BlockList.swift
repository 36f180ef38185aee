import LLMProtocols

/// The users whom the operator has blocked, by name or by ``UserPattern``.
///
/// Case and whitespace around a name are ignored, because a block that misses lets someone in.
struct BlockList: Sendable {
  private var names: Set<String> = []
  private var patterns: Set<UserPattern> = []

  /// Returns the form in which two names are compared.
  static func comparable(_ name: String) -> String { ConfiguredName.trimmed(name).lowercased() }

  mutating func insert(_ name: String) {
    let name = Self.comparable(name)
    if let pattern = UserPattern(name) { patterns.insert(pattern) } else { names.insert(name) }
  }

  /// Removes the entries that `other` lacks.
  mutating func formIntersection(_ other: BlockList) {
    names.formIntersection(other.names)
    patterns.formIntersection(other.patterns)
  }

  func contains(_ name: String) -> Bool {
    if names.isEmpty, patterns.isEmpty { return false }
    let name = Self.comparable(name)
    return names.contains(name) || patterns.contains { $0.matches(name) }
  }
}
