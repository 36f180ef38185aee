import Core
import TestSupport
import Testing

@testable import Providers

@Suite final class RetryBudgetTests {
  private var random = SeededRandom(seed: 1)
  private var budget = RetryBudget(now: .zero)

  private func takeRetry(at now: Duration = .zero) -> Bool { budget.takeRetry(at: now) }

  private func delay(afterAttempt attempt: Int, retryAfter: Duration = .zero) -> Duration? {
    budget.delay(
      afterAttempt: attempt, retryAfter: retryAfter, at: .zero,
      random: .random(in: 0...1, using: &random))
  }

  private func policy(
    perCall: Double = 0.1, perSecond: Double = 0, burst: Double = 10
  ) -> RetryPolicy {
    var policy = RetryPolicy()
    policy.retriesPerCall = perCall
    policy.retriesPerSecond = perSecond
    policy.burst = burst
    return policy
  }

  @Test func startsWithAFullBurst() {
    budget = RetryBudget(policy(burst: 3), now: .zero)
    for _ in 0..<3 { #expect(takeRetry()) }
    #expect(!takeRetry())
  }

  @Test func tenCallsPayForARetry() {
    budget = RetryBudget(policy(burst: 1), now: .zero)
    #expect(takeRetry())
    for _ in 0..<9 { budget.callBegan(at: .zero) }
    #expect(!takeRetry())
    // The sum of ten tenths may be a little less than one.
    for _ in 0..<2 { budget.callBegan(at: .zero) }
    #expect(takeRetry())
  }

  @Test func refillsOverTime() {
    budget = RetryBudget(policy(perSecond: 0.5, burst: 1), now: .seconds(100))
    #expect(takeRetry(at: .seconds(100)))
    #expect(!takeRetry(at: .seconds(101)))
    #expect(takeRetry(at: .seconds(102)))
    // A late thread with an earlier time changes nothing.
    #expect(!takeRetry(at: .seconds(90)))
    #expect(!takeRetry(at: .seconds(103)))
  }

  @Test(arguments: 1...UInt64(Soak.size(10, soaking: 50)))
  func retriesAreAShareOfCallsOverAnyTime(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let policy = policy(
      perCall: Double.random(in: 0...0.5, using: &random),
      perSecond: Double.random(in: 0...2, using: &random),
      burst: Double.random(in: 0...20, using: &random))
    budget = RetryBudget(policy, now: .zero)
    var now = Duration.zero
    var history: [(at: Duration, calls: Double, retries: Double)] = [(.zero, 0, 0)]
    for _ in 0..<400 {
      guard var last = history.last else { return }
      now += .milliseconds(Int.random(in: 0...300, using: &random))
      last.at = now
      if Bool.random(using: &random) {
        budget.callBegan(at: now)
        last.calls += 1
      } else if budget.takeRetry(at: now) {
        last.retries += 1
      }
      history.append(last)
      #expect((0...policy.burst).contains(budget.tokens))
      // The bound holds for any interval that ends now.
      let start = history[Int.random(in: 0..<history.count, using: &random)]
      let allowed =
        policy.burst + policy.retriesPerCall * (last.calls - start.calls)
        + policy.retriesPerSecond * ((now - start.at) / .seconds(1))
      #expect(last.retries - start.retries <= allowed + 1e-6)
    }
  }

  @Test func delaysUseFullJitterUpToADoublingLimit() throws {
    var policy = RetryPolicy()
    policy.maximumAttempts = 100
    policy.backoff = Backoff(
      .milliseconds(100) ... .milliseconds(1000), jitter: policy.backoff.jitter)
    policy.burst = 1e9
    budget = RetryBudget(policy, now: .zero)
    for (number, limit) in [(1, 100), (2, 200), (3, 400), (4, 800), (5, 1000), (99, 1000)] {
      let waits = try (0..<500).map { _ in try #require(delay(afterAttempt: number)) }
      let limit = Duration.milliseconds(limit)
      #expect(waits.allSatisfy { $0 >= .zero && $0 <= limit })
      // Full jitter covers the whole range.
      #expect(waits.contains { $0 < limit * 0.1 } && waits.contains { $0 > limit * 0.9 })
    }
  }

  @Test func backoffIsAddedToRetryAfter() throws {
    var policy = RetryPolicy()
    policy.maximumRetryAfter = .seconds(10)
    budget = RetryBudget(policy, now: .zero)
    let wait = try #require(delay(afterAttempt: 1, retryAfter: .seconds(5)))
    #expect(wait >= .seconds(5) && wait <= .seconds(5) + policy.backoff.delays.lowerBound)
  }

  @Test func stoppingTakesNoToken() {
    let tokens = budget.tokens
    #expect(delay(afterAttempt: 3) == nil)
    #expect(delay(afterAttempt: 1, retryAfter: .seconds(11)) == nil)
    #expect(budget.tokens == tokens)
    while takeRetry() {}
    #expect(delay(afterAttempt: 1) == nil)
  }

  @Test func allCallsShareOneBudget() {
    budget = RetryBudget(policy(burst: 7), now: .zero)
    #expect((0..<50).compactMap { _ in delay(afterAttempt: 1) }.count == 7)
    for _ in 0..<20 { budget.callBegan(at: .zero) }
    #expect(abs(budget.tokens - 2) < 1e-6)
  }
}
