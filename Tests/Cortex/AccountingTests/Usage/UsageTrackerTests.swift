import ArgumentParser
import LLMProtocols
import Logging
import ServiceKit
import Testing

@testable import Accounting

@Suite struct UsageTrackerTests {
  private let store = MemoryTokenBudgetStore()
  private let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))
  private let usage = UsageMeter.Reading(usage: TokenUsage(input: 30), isEstimate: false)

  /// Returns the tracker of a request that holds 100 tokens.
  private func admit() async throws -> UsageTracker {
    let limiter = TokenLimiter(
      store: store, settlements: DeferredSettlements(store: store, logger: .silent), limit: limit,
      holdFor: .seconds(600), logger: .silent)
    let spend = SpendLimiter(
      try UserOptions.parse([], environment: [:]), holdFor: .seconds(900), prices: { nil },
      upstreams: { _ in [] }, store: store, logger: .silent
    )
    let tracker = UsageTracker(
      limiter: limiter, spend: spend, breaker: CircuitBreaker(logger: .silent),
      metrics: GatewayMetrics(providers: []))
    tracker.begin(
      UsageRecord(endpoint: .chat, model: "m", user: "ann", start: .zero, promptTokens: 100),
      reservation: try await limiter.admit(.anonymous, estimate: 100).reservation)
    return tracker
  }

  /// Reads the used and held tokens with an admission that is too large to succeed.
  private func usedAndHeld() async throws -> [Int] {
    let status = try await store.admit(
      Caller.anonymous.budgetKey, limit: limit, estimate: 1001, holdFor: .seconds(1)
    ).status
    return [status.used, status.held]
  }

  @Test func settlesOnceBeforeTheResponseIsSent() async throws {
    let tracker = try await admit()
    #expect(try await usedAndHeld() == [0, 100])
    await tracker.willSend(.json([], usage: usage))
    #expect(try await usedAndHeld() == [30, 0])
    await tracker.requestEnded(throwing: nil)
    #expect(try await usedAndHeld() == [30, 0])
  }

  @Test func failedRequestReleasesItsReservation() async throws {
    try await admit().requestEnded(throwing: APIError.internal())
    #expect(try await usedAndHeld() == [0, 0])
  }

  @Test func detachedTrackerSettlesOnlyWhenItIsClosed() async throws {
    let tracker = try await admit()
    tracker.detach()
    await tracker.requestEnded(throwing: CancellationError())
    #expect(try await usedAndHeld() == [0, 100])
    tracker.update { $0.usage = usage }
    await tracker.close()
    #expect(try await usedAndHeld() == [30, 0])
  }
}
