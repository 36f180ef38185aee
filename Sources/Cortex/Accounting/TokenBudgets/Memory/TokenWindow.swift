import LLMProtocols

/// The sliding-window rate limiter for one user's LLM tokens. Times are milliseconds on one clock.
///
/// `admit` reserves a request's estimated tokens in a *hold*. `settle` charges the real usage and
/// releases the hold. `BudgetScripts` implements the same steps in Lua.
struct TokenWindow: Sendable {
  /// The tokens used in one time slice, numbered from the clock's origin.
  struct Bucket: Sendable, Hashable {
    var index: Int64
    var tokens: Int
  }

  private struct Hold: Sendable {
    let tokens: Int
    var charged = 0
    var expiresAt: Int64

    /// The tokens that are held and not yet charged.
    var outstanding: Int { max(0, tokens - charged) }
  }

  let windowMilliseconds: Int64
  let bucketMilliseconds: Int64
  /// The nonempty buckets in the window, oldest first.
  private(set) var buckets: [Bucket] = []
  private(set) var used = 0
  private var holds: [RandomID: Hold] = [:]
  private(set) var held = 0
  /// A lower bound on the expiry of all holds.
  private var earliestExpiry = Int64.max

  init(_ limit: TokenLimit) {
    windowMilliseconds = limit.windowMilliseconds
    bucketMilliseconds = limit.bucketMilliseconds
  }

  var isEmpty: Bool { buckets.isEmpty && holds.isEmpty }

  /// The earliest time at which the window can become empty without a settlement.
  var occupiedUntil: Int64 {
    max(buckets.last.map { expiry($0.index) } ?? 0, holds.isEmpty ? 0 : earliestExpiry)
  }

  /// The time at which a bucket leaves the window.
  func expiry(_ index: Int64) -> Int64 { (index + 1) * bucketMilliseconds + windowMilliseconds }

  mutating func admit(
    _ reservation: TokenReservation, holdFor: Duration, maximumHolds: Int, now: Int64
  ) -> TokenAdmission {
    removeExpired(now: now)
    let limit = reservation.limit
    func refuse(_ reason: TokenRefusal.Reason) -> TokenAdmission {
      let wait = timeUntilAvailable(reservation.requiredTokens, limit, now: now)
      return .refused(
        TokenRefusal(reason: reason, status: status(limit, now: now), retryAfter: wait))
    }
    if reservation.requiredTokens > limit.tokens { return refuse(.tooLarge) }
    if holds.count >= maximumHolds { return refuse(.tooManyInFlight) }
    if used + held + reservation.requiredTokens > limit.tokens { return refuse(.exhausted) }
    var admitted = reservation.held(for: holdFor)
    admitted.expiresAt = now + holdFor.clampedMilliseconds
    holds[reservation.id] = Hold(tokens: reservation.tokens, expiresAt: admitted.expiresAt)
    held += reservation.tokens
    earliestExpiry = min(earliestExpiry, admitted.expiresAt)
    return .admitted(admitted, status(limit, now: now))
  }

  /// Returns the updated reservation.
  mutating func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Int64?, now: Int64
  ) -> TokenReservation {
    removeExpired(now: now)
    var next = reservation
    next.expiresAt = 0
    if var hold = holds[reservation.id] {
      held -= hold.outstanding
      charge(max(0, used - hold.charged), now: now)
      hold.charged = max(hold.charged, used)
      next.charged = hold.charged
      if let keepFor {
        hold.expiresAt = now + keepFor
        earliestExpiry = min(earliestExpiry, hold.expiresAt)
        next.expiresAt = hold.expiresAt
        held += hold.outstanding
        holds[reservation.id] = hold
      } else {
        holds[reservation.id] = nil
      }
    } else {
      // A hold that is gone before its expiry was already settled, so this is a repetition.
      if now >= reservation.expiresAt { charge(max(0, used - reservation.charged), now: now) }
      next.charged = max(reservation.charged, used)
    }
    return next
  }

  mutating func charge(_ tokens: Int, now: Int64) {
    // Usage can be charged without an admission, so the limit does not bound the sum.
    let tokens = min(tokens, 1000 * Tokens.maximum - used)
    guard tokens > 0 else { return }
    let index = now / bucketMilliseconds
    used += tokens
    if buckets.last?.index == index {
      buckets[buckets.count - 1].tokens += tokens
    } else {
      buckets.append(Bucket(index: index, tokens: tokens))
    }
  }

  /// Removes expired buckets and holds.
  mutating func removeExpired(now: Int64) {
    let expired = buckets.prefix { expiry($0.index) <= now }
    used -= expired.reduce(0) { $0 + $1.tokens }
    buckets.removeFirst(expired.count)
    if now >= earliestExpiry {
      for (id, hold) in holds where hold.expiresAt <= now {
        held -= hold.outstanding
        holds[id] = nil
      }
      earliestExpiry = holds.values.reduce(Int64.max) { min($0, $1.expiresAt) }
    }
  }

  /// Call `removeExpired(now:)` first.
  func status(_ limit: TokenLimit, now: Int64) -> BudgetStatus {
    // Assume that the held tokens are used now.
    let latest = held > 0 ? now / bucketMilliseconds : buckets.last?.index
    return BudgetStatus(
      limit: limit, used: used, held: held,
      timeUntilAvailable: timeUntilAvailable(1, limit, now: now),
      timeUntilReset: .milliseconds(latest.map { expiry($0) - now } ?? 0))
  }

  /// The time until `tokens` fit in the budget, ignoring holds; `nil` if they never will.
  func timeUntilAvailable(_ tokens: Int, _ limit: TokenLimit, now: Int64) -> Duration? {
    if tokens > limit.tokens { return nil }
    var stillUsed = used
    for bucket in buckets where stillUsed + tokens > limit.tokens {
      stillUsed -= bucket.tokens
      if stillUsed + tokens <= limit.tokens { return .milliseconds(expiry(bucket.index) - now) }
    }
    return .zero
  }
}
