import Core

/// When and how often a call is retried after all providers have failed.
struct RetryPolicy: Sendable {
  /// The attempts per call, including the first.
  var maximumAttempts = 3
  var backoff = Backoff(.milliseconds(250) ... .seconds(8), jitter: 0...1)
  /// A longer `Retry-After` is passed to the client, where waiting costs the gateway nothing.
  var maximumRetryAfter = Duration.seconds(2)
  /// The retries that each call earns.
  var retriesPerCall = 0.1
  /// The retries earned each second, so that a gateway with little traffic can retry too.
  var retriesPerSecond = 0.5
  /// The most retries that can accumulate, and the initial number.
  var burst = 10.0
}

/// A token bucket that limits retries to a share of all calls, so that they do not multiply the
/// load on a failing provider.
///
/// Times are from a monotonic clock with any origin.
struct RetryBudget: Sendable {
  private let policy: RetryPolicy
  /// The retries available now.
  private(set) var tokens: Double
  private var refilledAt: Duration

  init(_ policy: RetryPolicy = RetryPolicy(), now: Duration) {
    self.policy = policy
    tokens = policy.burst
    refilledAt = now
  }

  /// Credits the first attempt of a call.
  mutating func callBegan(at now: Duration) {
    refill(at: now)
    add(policy.retriesPerCall)
  }

  /// Returns the delay before the next attempt and takes a token, or returns `nil` to stop.
  ///
  /// The jittered backoff is added to `retryAfter`, so that calls do not all return at once.
  ///
  /// - Parameters:
  ///   - attempt: The number of the failed attempt, starting at 1.
  ///   - random: The position within the jitter range, from 0 to 1.
  mutating func delay(
    afterAttempt attempt: Int, retryAfter: Duration = .zero, at now: Duration,
    random: Double = .random(in: 0...1)
  ) -> Duration? {
    guard attempt < policy.maximumAttempts, retryAfter <= policy.maximumRetryAfter,
      takeRetry(at: now)
    else { return nil }
    return retryAfter + policy.backoff.delay(forRetry: attempt - 1, random: random)
  }

  /// Takes a token if one is available.
  mutating func takeRetry(at now: Duration) -> Bool {
    refill(at: now)
    guard tokens >= 1 else { return false }
    tokens -= 1
    return true
  }

  private mutating func refill(at now: Duration) {
    guard now > refilledAt else { return }
    add((now - refilledAt) / .seconds(1) * policy.retriesPerSecond)
    refilledAt = now
  }

  private mutating func add(_ amount: Double) { tokens = min(tokens + amount, policy.burst) }
}
