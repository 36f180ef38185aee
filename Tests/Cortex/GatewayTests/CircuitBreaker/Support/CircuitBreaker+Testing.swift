import Testing

@testable import Gateway

extension CircuitBreaker {
  /// The ticket of a call that has to be admitted.
  func ticket(sourceLocation: SourceLocation = #_sourceLocation) async throws -> Ticket {
    let admission = await admit()
    return try #require(admission.ticket, sourceLocation: sourceLocation)
  }

  /// Calls that are admitted and fail.
  func fail(times: Int, sourceLocation: SourceLocation = #_sourceLocation) async throws {
    for _ in 0..<times { await report(try ticket(sourceLocation: sourceLocation), .failure) }
  }
}

extension CircuitBreaker.Admission {
  var ticket: CircuitBreaker.Ticket? {
    if case .admitted(let ticket) = self { ticket } else { nil }
  }

  var isProbe: Bool { ticket?.isProbe == true }
}
