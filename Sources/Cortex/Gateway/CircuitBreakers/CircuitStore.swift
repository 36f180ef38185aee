/// A circuit that several processes share.
package protocol CircuitStore: Sendable {
  /// Asks or tells the circuit, by the clock of the store: one atomic step.
  ///
  /// - Parameter timeout: the longest to wait for the answer.
  func ask(
    _ question: Circuit.Question, _ rules: CircuitRules, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Answer
}

/// The shared circuit has not answered.
package struct CircuitStoreError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The store is away, or too slow. It may have heard the question.
    case unavailable
    /// What it answered makes no sense.
    case malformed
    /// The calling task was cancelled: says nothing of the store.
    case cancelled
  }

  package let kind: Kind
  package let message: String
  package let cause: (any Error)?

  package init(_ kind: Kind, _ message: String, cause: (any Error)? = nil) {
    self.kind = kind
    self.message = message
    self.cause = cause
  }

  package var description: String { cause.map { "\(message): \($0)" } ?? message }
}
