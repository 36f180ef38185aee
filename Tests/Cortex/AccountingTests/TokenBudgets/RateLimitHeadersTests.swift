import Testing

@testable import Accounting

@Suite struct RateLimitHeadersTests {
  private func admitted(_ status: BudgetStatus) -> [(name: String, value: String)] {
    RateLimitHeaders.describing(.admitted(.init("ann", limit: status.limit, estimate: 1), status))
  }

  private let limit = TokenLimit(tokens: 100_000, interval: .seconds(3600))

  private func status(
    used: Int, held: Int = 0, timeUntilReset: Duration = .seconds(390)
  ) -> BudgetStatus {
    BudgetStatus(
      limit: limit, used: used, held: held,
      timeUntilReset: timeUntilReset)
  }

  @Test(
    arguments: [
      (.zero, "0s"), (.seconds(-5), "0s"), (.nanoseconds(1), "1ms"), (.milliseconds(17), "17ms"),
      (.microseconds(17_001), "18ms"), (.milliseconds(999), "999ms"),
      (.microseconds(999_001), "1s"),
      (.seconds(1), "1s"), (.milliseconds(1001), "2s"), (.seconds(59), "59s"),
      (.milliseconds(59_001), "1m0s"), (.seconds(390), "6m30s"), (.seconds(360), "6m0s"),
      (.seconds(3600), "1h0m0s"), (.seconds(3599.5), "1h0m0s"), (.seconds(90_061), "25h1m1s"),
      (.seconds(Int64.max), "320255973501h54m7s"),
    ] as [(Duration, String)])
  func durationsAreRoundedUp(duration: Duration, text: String) {
    #expect(RateLimitHeaders.duration(duration) == text)
  }

  @Test(
    arguments: [
      (.zero, "1"), (.seconds(-1), "1"), (.milliseconds(1), "1"), (.seconds(1), "1"),
      (.milliseconds(1001), "2"), (.seconds(390), "390"),
    ] as [(Duration, String)])
  func retryAfterIsAtLeastOneSecond(duration: Duration, text: String) {
    #expect(RateLimitHeaders.seconds(duration) == text)
  }

  @Test func describesTheBudget() {
    let headers = admitted(status(used: 30_000, held: 500))
    #expect(
      headers.map { "\($0.name): \($0.value)" } == [
        "X-RateLimit-Limit-Tokens: 100000", "X-RateLimit-Remaining-Tokens: 69500",
        "X-RateLimit-Reset: 6m30s",
      ])
  }

  @Test func remainingIsNeverNegative() {
    #expect(admitted(status(used: 100_001, held: 7))[1].value == "0")
  }

  @Test func refusalHasRetryAfter() {
    let exhausted = TokenRefusal(status: status(used: 100_000), retryAfter: .milliseconds(1500))
    #expect(RateLimitHeaders.describing(.refused(exhausted)).last?.name == "Retry-After")
    #expect(RateLimitHeaders.describing(.refused(exhausted)).last?.value == "2")
    let never = TokenRefusal(status: status(used: 0), retryAfter: nil)
    #expect(!RateLimitHeaders.describing(.refused(never)).contains { $0.name == "Retry-After" })
  }

  @Test(arguments: [
    (Duration.seconds(390), "6m30s"), (.seconds(3605), "1h0m5s"), (.seconds(60), "1m0s"),
    (.seconds(5), "5s"), (.milliseconds(5001), "6s"), (.milliseconds(20), "20ms"),
    (.microseconds(1), "1ms"), (.microseconds(999_999), "1s"), (.zero, "0s"), (.seconds(-3), "0s"),
  ])
  func resetUsesOpenAIsFormat(time: Duration, text: String) {
    #expect(RateLimitHeaders.duration(time) == text)
  }
}
