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
    var expiresAt: Int64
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

  /// The time at which a bucket leaves the window.
  func expiry(_ index: Int64) -> Int64 { (index + 1) * bucketMilliseconds + windowMilliseconds }

  mutating func admit(
    _ reservation: TokenReservation, holdFor: Duration, maximumHolds: Int, now: Int64
  ) -> TokenAdmission {
    removeExpired(now: now)
    let limit = reservation.limit
    let rest = min(limit.tokens - used, reservation.sharedRest)
    guard holds.count < maximumHolds, held + reservation.requiredTokens <= rest else {
      let wait = timeUntilAvailable(reservation.requiredTokens, limit, now: now)
      return .refused(TokenRefusal(status: status(limit, now: now), retryAfter: wait))
    }
    let share = (rest - 1) / reservation.parallelRequests + 1
    let hold = Hold(
      tokens: max(reservation.tokens, min(reservation.worstCase, share)),
      expiresAt: now + holdFor.clampedMilliseconds)
    holds[reservation.id] = hold
    held += hold.tokens
    earliestExpiry = min(earliestExpiry, hold.expiresAt)
    var admitted = reservation
    admitted.isHeld = true
    return .admitted(admitted, status(limit, now: now))
  }

  mutating func renew(_ reservation: TokenReservation, holdFor: Duration, now: Int64) {
    removeExpired(now: now)
    holds[reservation.id]?.expiresAt = now + holdFor.clampedMilliseconds
    earliestExpiry = min(earliestExpiry, now + holdFor.clampedMilliseconds)
  }

  mutating func settle(_ reservation: TokenReservation, used: Int, now: Int64) {
    removeExpired(now: now)
    held -= holds.removeValue(forKey: reservation.id)?.tokens ?? 0
    charge(Tokens.clamped(used), now: now)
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
        held -= hold.tokens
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
