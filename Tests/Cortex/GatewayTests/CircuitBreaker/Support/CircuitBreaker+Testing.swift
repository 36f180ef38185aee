import Testing

@testable import Gateway

extension CircuitBreaker {
  /// Returns the ticket of a call that must be admitted.
  func ticket(sourceLocation: SourceLocation = #_sourceLocation) async throws -> Ticket {
    let admission = await admit()
    return try #require(admission.ticket, sourceLocation: sourceLocation)
  }

  /// Admits calls and reports them as failed.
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
