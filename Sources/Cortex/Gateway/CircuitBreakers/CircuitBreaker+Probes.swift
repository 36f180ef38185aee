extension CircuitBreaker {
  /// Runs `body`, the call of a ticket. If it is a probe, its place is kept for as long as `body`
  /// runs, however long that is; if this process dies, it is free when the lease ends.
  ///
  /// Does not settle the ticket.
  package func holding<Result>(
    _ ticket: Ticket, _ body: () async throws -> Result
  ) async rethrows -> Result {
    guard ticket.isProbe else { return try await body() }
    async let _: Void = keep(ticket)
    return try await body()
  }

  /// Renews until the place is lost or the task is cancelled.
  private func keep(_ ticket: Ticket) async {
    repeat {
      // Ends early only by cancellation.
      try? await Task.sleep(for: .milliseconds(max(rules.leaseLength / 3, 1)))
      if Task.isCancelled { return }
    } while await renew(ticket)
  }
}
