/// A safety or liveness violation in a lock history.
package struct LockViolation: Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable, CaseIterable {
    /// Two holders ran at once.
    case twoRan
    /// A holder reported holding the lock after its successor had.
    case twoHeld
    /// A holder's fencing token was not greater than that of one before it.
    case tokenDidNotGrow
    /// A holder's write was accepted after one of its successor's.
    case staleWrite
    /// No contender acquired the lock after the faults had ended.
    case lostLock
  }

  package let kind: Kind
  package let description: String

  init(_ kind: Kind, _ details: String) {
    self.kind = kind
    description = "\(kind): \(details)"
  }
}
