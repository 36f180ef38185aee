import Core
import Testing

struct BackoffTests {
  @Test func doublesUpToTheMaximumAndResets() {
    var backoff = Backoff(.seconds(1) ... .seconds(5))
    #expect((0..<5).map { _ in backoff.next() } == [1, 2, 4, 5, 5].map { Duration.seconds($0) })
    backoff.reset()
    #expect(backoff.next() == .seconds(1))
  }

  @Test func jitterScalesTheDelay() {
    let backoff = Backoff(.seconds(1) ... .seconds(30), jitter: 0.5...1)
    #expect(backoff.delay(forRetry: 2, random: 0) == .seconds(2))
    #expect(backoff.delay(forRetry: 2, random: 1) == .seconds(4))
  }

  @Test func extremeSettingsStayInRange() {
    #expect(Backoff(.nanoseconds(1) ... .seconds(9)).baseDelay(forRetry: .max) == .seconds(9))
    #expect(Backoff(initial: .seconds(9), maximum: .seconds(2)).delay(forRetry: -1) == .seconds(2))
    #expect(Backoff(initial: .seconds(-1), maximum: .seconds(2)).delay(forRetry: 3) == .zero)
  }
}
