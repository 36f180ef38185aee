/// All that is wrong with a file of keys, in words that hold nothing of its secrets.
package struct APIKeysError: Error, Sendable, Hashable, CustomStringConvertible {
  package struct Fault: Sendable, Hashable, CustomStringConvertible {
    /// From 1; nil: the file as a whole.
    package let entry: Int?
    package let field: String?
    /// What is wrong, or what is allowed.
    package let message: String

    init(entry: Int? = nil, field: String? = nil, _ message: String) {
      self.entry = entry
      self.field = field
      self.message = message
    }

    package var description: String {
      let place = entry.map { "entry \($0): " } ?? ""
      return place + (field.map { "\"\($0)\" " } ?? "") + message
    }
  }

  /// How many are described.
  private static let shown = 10

  /// At least one.
  package let faults: [Fault]

  package var description: String {
    let texts = faults.prefix(Self.shown).map(\.description)
    let rest = faults.count - texts.count
    return (texts + (rest > 0 ? ["and \(rest) more"] : [])).joined(separator: "; ")
  }
}
