import TestSupport
import Testing

@testable import Gateway

@Suite final class RetryBudgetTests {
  private var random = SeededRandom(seed: 1)
  private var budget = RetryBudget(now: .zero)

  private func takeRetry(at now: Duration = .zero) -> Bool { budget.takeRetry(at: now) }

  private func decide(_ failed: FailedAttempt) -> RetryDecision {
    budget.decide(failed, at: .zero, using: &random)
  }

  private func rules(
    perCall: Double = 0.1, perSecond: Double = 0, saved: Double = 10
  ) -> RetryRules {
    var rules = RetryRules()
    rules.retriesPerCall = perCall
    rules.retriesPerSecond = perSecond
    rules.savedRetries = saved
    return rules
  }

  @Test func startsWithWhatCanBeSaved() {
    budget = RetryBudget(rules(saved: 3), now: .zero)
    for _ in 0..<3 { #expect(takeRetry()) }
    #expect(!takeRetry())
  }

  @Test func tenCallsPayForARetry() {
    budget = RetryBudget(rules(saved: 1), now: .zero)
    #expect(takeRetry())
    for _ in 0..<9 { budget.callBegan(at: .zero) }
    #expect(!takeRetry())
    // The sum of ten tenths may be a little less than one.
    for _ in 0..<2 { budget.callBegan(at: .zero) }
    #expect(takeRetry())
  }

  @Test func timePaysToo() {
    budget = RetryBudget(rules(perSecond: 0.5, saved: 1), now: .seconds(100))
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
    let rules = rules(
      perCall: Double.random(in: 0...0.5, using: &random),
      perSecond: Double.random(in: 0...2, using: &random),
      saved: Double.random(in: 0...20, using: &random))
    budget = RetryBudget(rules, now: .zero)
    var now = Duration.zero
    var course: [(at: Duration, calls: Double, retries: Double)] = [(.zero, 0, 0)]
    for _ in 0..<400 {
      guard var last = course.last else { return }
      now += .milliseconds(Int.random(in: 0...300, using: &random))
      last.at = now
      if Bool.random(using: &random) {
        budget.callBegan(at: now)
        last.calls += 1
      } else if budget.takeRetry(at: now) {
        last.retries += 1
      }
      course.append(last)
      #expect((0...rules.savedRetries).contains(budget.tokens))
      // From any moment until now.
      let start = course[Int.random(in: 0..<course.count, using: &random)]
      let allowed =
        rules.savedRetries + rules.retriesPerCall * (last.calls - start.calls)
        + rules.retriesPerSecond * ((now - start.at) / .seconds(1))
      #expect(last.retries - start.retries <= allowed + 1e-6)
    }
  }

  @Test func waitsAreAnythingUpToALimitThatDoubles() {
    var rules = RetryRules()
    rules.maximumAttempts = 100
    rules.firstDelay = .milliseconds(100)
    rules.longestDelay = .milliseconds(1000)
    rules.savedRetries = 1e9
    budget = RetryBudget(rules, now: .zero)
    for (number, limit) in [(1, 100), (2, 200), (3, 400), (4, 800), (5, 1000), (99, 1000)] {
      var waits: [Duration] = []
      for _ in 0..<500 {
        guard
          case .retry(let wait) = decide(FailedAttempt(number: number))
        else {
          Issue.record("not tried again")
          return
        }
        waits.append(wait)
      }
      let limit = Duration.milliseconds(limit)
      #expect(waits.allSatisfy { $0 >= .zero && $0 <= limit })
      // Full jitter: from one end to the other.
      #expect(waits.contains { $0 < limit * 0.1 } && waits.contains { $0 > limit * 0.9 })
    }
  }

  @Test func theServersWishComesFirst() {
    let failed = FailedAttempt(number: 1, retryAfter: .seconds(5))
    guard case .retry(let wait) = decide(failed) else {
      Issue.record("not tried again")
      return
    }
    #expect(wait >= .seconds(5) && wait <= .seconds(5) + RetryRules().firstDelay)
  }

  @Test func stopsForAReasonAndKeepsTheToken() {
    let tokens = budget.tokens
    #expect(decide(FailedAttempt(number: 3)) == .stop(.attemptsUsed))
    #expect(
      decide(FailedAttempt(number: 1, retryAfter: .seconds(11))) == .stop(.retryAfterTooLong))
    #expect(
      decide(FailedAttempt(number: 1, retryAfter: .seconds(5), timeLeft: .seconds(5)))
        == .stop(.noTimeLeft))
    #expect(decide(FailedAttempt(number: 1, timeLeft: .zero)) == .stop(.noTimeLeft))
    #expect(budget.tokens == tokens)
    while takeRetry() {}
    #expect(decide(FailedAttempt(number: 1)) == .stop(.budgetSpent))
  }

  @Test func oneBudgetServesAllTasks() async {
    let time = TestTime()
    let retries = Retries(rules(saved: 7), random: SeededRandom(seed: 3), now: { time.now })
    let granted = await withTaskGroup(of: Int.self) { group in
      for _ in 0..<50 {
        group.addTask {
          if case .retry = retries.decide(FailedAttempt(number: 1)) { 1 } else { 0 }
        }
      }
      return await group.reduce(0, +)
    }
    #expect(granted == 7)
    for _ in 0..<20 { retries.callBegan() }
    #expect(abs(retries.tokens - 2) < 1e-6)
  }

  @Test func saysWhatIsWrongWithRules() {
    #expect(RetryRules().faults.isEmpty)
    var rules = rules(perCall: -1, perSecond: .infinity, saved: .nan)
    rules.maximumAttempts = 0
    rules.longestDelay = .zero
    #expect(rules.faults.count == 5)
  }
}
