/// What a probe of the breaker does beside its request.
extension GatewayService {
  /// Runs a part of a request; as long as it takes, a probe keeps its place.
  func holding<Result>(
    _ bill: Bill?, _ body: () async throws -> Result
  ) async rethrows -> Result {
    guard let flex = bill?.flex else { return try await body() }
    return try await breaker.holding(flex.ticket, body)
  }

  /// What a probe has to say when the first part of its answer is there: it decides then, since the
  /// rest of a stream can take minutes, in which nobody else would be let through.
  ///
  /// - Returns: nil: it is none.
  func newsOfProbe(_ bill: Bill?) -> FirstPart? {
    guard let bill, let flex = bill.flex, flex.ticket.isProbe else { return nil }
    return { [breaker] first in
      await breaker.settle(flex.ticket, .success(flex.kind, latency: first - bill.start))
    }
  }
}

/// Told when the first part of an answer is about to go out.
typealias FirstPart = @Sendable (ContinuousClock.Instant) async -> Void
