import Synchronization

/// The retry budget of a process, for calls from any task.
package final class Retries: Sendable {
  private struct Parts {
    var budget: RetryBudget
    var random: any RandomNumberGenerator & Sendable
  }

  private let parts: Mutex<Parts>
  private let now: @Sendable () -> Duration

  /// - Parameter now: the time since any origin, which never goes backward.
  package init(
    _ rules: RetryRules = RetryRules(),
    random: sending any RandomNumberGenerator & Sendable = SystemRandomNumberGenerator(),
    now: @escaping @Sendable () -> Duration = monotonicTime
  ) {
    self.now = now
    parts = Mutex(Parts(budget: RetryBudget(rules, now: now()), random: random))
  }

  /// Retries that could be made now, for metrics.
  package var tokens: Double { parts.withLock { $0.budget.tokens } }

  /// A call begins, which is no retry.
  package func callBegan() {
    let now = now()
    parts.withLock { $0.budget.callBegan(at: now) }
  }

  /// Decides on another attempt. The caller waits, and looks for cancellation.
  package func decide(_ failed: FailedAttempt) -> RetryDecision {
    let now = now()
    return parts.withLock { parts in
      parts.budget.decide(failed, at: now, using: &parts.random)
    }
  }
}
