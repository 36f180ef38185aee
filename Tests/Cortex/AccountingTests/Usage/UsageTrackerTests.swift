import ArgumentParser
import HTTPClient
import LLMProtocols
import Logging
import NIOHTTP1
import NIOPosix
import Providers
import ServiceKit
import Testing

@testable import Accounting

@Suite struct UsageTrackerTests {
  private let stores = BudgetStores()
  private let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))
  private let usage = UsageMeter.Reading(usage: TokenUsage(input: 30), isEstimate: false)
  private let cancellation = HTTPUpstreamError(
    .cancelled, HTTPOrigin(usesTLS: false, host: "provider"), "was cancelled",
    mayHaveBeenProcessed: true)

  /// Returns the tracker of a request that holds 100 tokens.
  private func admit() async throws -> UsageTracker {
    let providers = try ProviderSet(
      [], proxies: nil, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: .silent)
    let accountant = try Accountant(
      UserOptions.parse(["--rate-limit-per-interval=1000"], environment: [:]), stores: stores,
      providers: providers, logger: .silent)
    let admission = try await accountant.admit(
      ProviderCall(method: .POST, path: "chat/completions"), of: .anonymous,
      cost: RequestCost(promptTokens: 100), start: .zero)
    return try admission.tracker.get()
  }

  /// Reads the used and held tokens with an admission that is too large to succeed.
  private func usedAndHeld() async throws -> [Int] {
    let status = try await stores.tokens.admit(
      Caller.anonymous.budgetKey, limit: limit, estimate: 1001, holdFor: .seconds(1)
    ).status
    return [status.used, status.held]
  }

  @Test func settlingChargesTheUsageAndReleasesTheRest() async throws {
    let tracker = try await admit()
    #expect(try await usedAndHeld() == [0, 100])
    await tracker.settle(RequestOutcome(usage: usage))
    #expect(try await usedAndHeld() == [30, 0])
  }

  @Test func eachRoundIsChargedOnceEvenAfterARefusal() async throws {
    func total(_ tokens: Int) -> UsageMeter.Reading {
      .init(usage: TokenUsage(input: tokens), isEstimate: false)
    }
    let tracker = try await admit()
    try await tracker.beginRound(after: total(30), expecting: RequestCost(promptTokens: 200))
    #expect(try await usedAndHeld() == [30, 200])
    await #expect(throws: APIError.self) {
      try await tracker.beginRound(after: total(900), expecting: RequestCost(promptTokens: 200))
    }
    #expect(try await usedAndHeld() == [900, 0])
    await tracker.settle(RequestOutcome(usage: total(950)))
    #expect(try await usedAndHeld() == [950, 0])
  }

  @Test func failedRequestReleasesItsReservation() async throws {
    try await admit().settle(outcome(APIError.internal()))
    #expect(try await usedAndHeld() == [0, 0])
  }

  @Test func leavingBeforeTheResponseCostsThePrompt() async throws {
    try await admit().settle(outcome(cancellation))
    #expect(try await usedAndHeld() == [100, 0])
  }

  @Test func leavingOnceAProviderHasRespondedCostsThePrompt() async throws {
    let tracker = try await admit()
    tracker.recordProvider("openai")
    await tracker.settle(outcome(CancellationError()))
    #expect(try await usedAndHeld() == [100, 0])
  }

  @Test func leavingAfterTheProvidersRefusalIsFree() async throws {
    let tracker = try await admit()
    tracker.recordProvider("openai")
    await tracker.settle(outcome(APIError.invalidRequest("No."), cancellation))
    #expect(try await usedAndHeld() == [0, 0])
  }

  private func outcome(_ errors: any Error...) -> RequestOutcome {
    var outcome = RequestOutcome()
    for error in errors { outcome.recordFailure(error) }
    return outcome
  }
}
