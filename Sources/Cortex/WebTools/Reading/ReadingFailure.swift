/// Why something that a server sent has no text, in words for whoever wants to read it.
package struct ReadingFailure: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// Something that this machine lacks.
    case missingProgram
    /// It is broken, or locked by a password.
    case unreadable
    case timedOut
    case cancelled
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }
}
