/// Why a Pod is refused, regardless of the state of its lock or semaphore.
struct PodRefusal: Error {
  let outcome: AdmissionOutcome
  /// What is wrong and what to change.
  let message: String

  init(_ outcome: AdmissionOutcome, _ message: String) {
    self.outcome = outcome
    self.message = message
  }
}
