/// Why a Pod is refused, regardless of the state of its lock or semaphore.
package struct PodRefusal: Error {
  /// Begins the message of a refusal that a retry can cure.
  package static let retryAdvice = "try again: "

  package let outcome: AdmissionOutcome
  /// What is wrong and what to change. It may have several lines.
  package let message: String
  /// Whether the same Pod may be admitted later.
  package let isTemporary: Bool

  /// Creates a refusal. Set `isTemporary` if a retry may succeed, as after a registry timeout.
  package init(_ outcome: AdmissionOutcome, _ message: String, isTemporary: Bool = false) {
    self.outcome = outcome
    self.message = (isTemporary ? Self.retryAdvice : "") + message
    self.isTemporary = isTemporary
  }
}
