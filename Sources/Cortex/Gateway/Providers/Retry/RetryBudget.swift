/// Keeps retries to a share of all calls: a provider that fails must not get several times the load
/// for it.
///
/// A bucket of tokens: each call adds a part of one, time adds some, a retry takes a whole one. Over
/// any time there are no more retries than ``RetryRules/savedRetries``, plus the share of the calls,
/// plus those of the seconds.
package struct RetryBudget: Sendable {
  let rules: RetryRules
  /// Retries that may be made now.
  package private(set) var tokens: Double
  private var filledAt: Duration

  /// - Parameter now: since an origin of the caller's, as everywhere here; it never goes backward.
  package init(_ rules: RetryRules = RetryRules(), now: Duration) {
    self.rules = rules
    tokens = rules.savedRetries
    filledAt = now
  }

  /// A call begins, which is no retry.
  package mutating func callBegan(at now: Duration) {
    fill(at: now)
    add(rules.retriesPerCall)
  }

  /// Takes a token, if there is one.
  package mutating func takeRetry(at now: Duration) -> Bool {
    fill(at: now)
    guard tokens >= 1 else { return false }
    tokens -= 1
    return true
  }

  private mutating func fill(at now: Duration) {
    guard now > filledAt else { return }
    add((now - filledAt) / .seconds(1) * rules.retriesPerSecond)
    filledAt = now
  }

  private mutating func add(_ part: Double) { tokens = min(tokens + part, rules.savedRetries) }
}
