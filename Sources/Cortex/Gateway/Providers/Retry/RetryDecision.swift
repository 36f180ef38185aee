/// Whether to make a call again.
package enum RetryDecision: Sendable, Hashable {
  case retry(after: Duration)
  case stop(Reason)

  package enum Reason: String, Sendable, Hashable, CaseIterable {
    /// As many attempts were made as a call has.
    case attemptsUsed = "attempts"
    /// The server wants to be left alone for longer than anybody waits here.
    case retryAfterTooLong = "retry_after"
    /// The wait would not end before the caller's deadline.
    case noTimeLeft = "deadline"
    /// Too many calls are retried already.
    case budgetSpent = "budget"
  }
}

/// An attempt that failed so that another one makes sense: nothing was generated, and the fault is
/// of a sort that may pass. Both are the caller's to say.
package struct FailedAttempt: Sendable, Hashable {
  /// The first is 1.
  package var number: Int
  /// What the server asks for, if it does.
  package var retryAfter: Duration?
  /// Until the caller's deadline; nil: it has none.
  package var timeLeft: Duration?

  package init(number: Int, retryAfter: Duration? = nil, timeLeft: Duration? = nil) {
    self.number = number
    self.retryAfter = retryAfter
    self.timeLeft = timeLeft
  }
}

extension RetryBudget {
  /// Decides on another attempt; takes a token only if there will be one.
  ///
  /// Waits are exponential with full jitter: anything from nothing to a limit that doubles. Behind a
  /// `Retry-After` the jitter comes on top, so that not all come back at the same moment.
  package mutating func decide(
    _ failed: FailedAttempt, at now: Duration, using random: inout some RandomNumberGenerator
  ) -> RetryDecision {
    guard failed.number < rules.maximumAttempts else { return .stop(.attemptsUsed) }
    let asked = max(failed.retryAfter ?? .zero, .zero)
    guard asked <= rules.longestRetryAfter else { return .stop(.retryAfterTooLong) }
    let jitter =
      rules.delayLimit(afterAttempt: failed.number)
      * Double.random(in: 0...1, using: &random)
    let delay = asked + jitter
    if let left = failed.timeLeft, delay >= left { return .stop(.noTimeLeft) }
    return takeRetry(at: now) ? .retry(after: delay) : .stop(.budgetSpent)
  }
}

extension RetryRules {
  /// The longest wait behind an attempt.
  func delayLimit(afterAttempt number: Int) -> Duration {
    var limit = max(firstDelay, .zero)
    for _ in 1..<max(number, 1) where limit < longestDelay { limit *= 2 }
    return min(limit, max(longestDelay, .zero))
  }
}
