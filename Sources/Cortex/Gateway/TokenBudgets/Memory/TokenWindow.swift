/// One user's budget as a value: the rules without a store. Times are milliseconds of one clock.
///
/// The scripts for Redis (``BudgetScripts``) do the same, step by step.
struct TokenWindow: Sendable {
  /// A part of an interval, by its number since the clock's zero, and what was used in it.
  struct Part: Sendable, Hashable {
    var number: Int64
    var tokens: Int
  }

  private struct Hold: Sendable {
    let tokens: Int
    var charged = 0
    var end: Int64

    /// What it still takes from the budget.
    var outstanding: Int { max(0, tokens - charged) }
  }

  let length: Int64
  let width: Int64
  /// The oldest first; each once, none that has left the window or that is empty.
  private(set) var parts: [Part] = []
  private(set) var used = 0
  private var holds: [ReservationID: Hold] = [:]
  private(set) var held = 0
  /// No hold ends earlier.
  private var earliestEnd = Int64.max

  init(_ limit: TokenLimit) {
    length = limit.length
    width = limit.width
  }

  var isEmpty: Bool { parts.isEmpty && holds.isEmpty }

  /// Before this nothing makes it empty but settling with less than was held.
  var occupiedUntil: Int64 {
    max(parts.last.map { leaving($0.number) } ?? 0, holds.isEmpty ? 0 : earliestEnd)
  }

  /// When a part has left the window.
  func leaving(_ number: Int64) -> Int64 { (number + 1) * width + length }

  enum Verdict { case admitted(end: Int64), refused(TokenRefusal.Reason) }

  mutating func admit(
    _ reservation: TokenReservation, holdFor: Int64, maximumHolds: Int, now: Int64
  ) -> Verdict {
    forget(now: now)
    let limit = reservation.limit.tokens
    if reservation.tokens > limit { return .refused(.tooLarge) }
    if holds.count >= maximumHolds { return .refused(.tooManyInFlight) }
    if used + held + reservation.tokens > limit { return .refused(.spent) }
    let end = now + holdFor
    holds[reservation.id] = Hold(tokens: reservation.tokens, end: end)
    held += reservation.tokens
    earliestEnd = min(earliestEnd, end)
    return .admitted(end: end)
  }

  /// - Returns: the reservation afterwards.
  mutating func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Int64?, now: Int64
  ) -> TokenReservation {
    forget(now: now)
    var next = reservation
    next.end = 0
    if var hold = holds[reservation.id] {
      held -= hold.outstanding
      charge(max(0, used - hold.charged), now: now)
      hold.charged = max(hold.charged, used)
      next.charged = hold.charged
      if let keepFor {
        hold.end = now + keepFor
        earliestEnd = min(earliestEnd, hold.end)
        next.end = hold.end
        held += hold.outstanding
        holds[reservation.id] = hold
      } else {
        holds[reservation.id] = nil
      }
    } else {
      // Was it settled for good before its end, then this is a repetition.
      if now >= reservation.end { charge(max(0, used - reservation.charged), now: now) }
      next.charged = max(reservation.charged, used)
    }
    return next
  }

  private mutating func charge(_ tokens: Int, now: Int64) {
    guard tokens > 0 else { return }
    let number = now / width
    used += tokens
    if parts.last?.number == number {
      parts[parts.count - 1].tokens += tokens
    } else {
      parts.append(Part(number: number, tokens: tokens))
    }
  }

  /// Lets go what has left the window, and holds that have ended.
  mutating func forget(now: Int64) {
    let gone = parts.prefix { leaving($0.number) <= now }
    used -= gone.reduce(0) { $0 + $1.tokens }
    parts.removeFirst(gone.count)
    if now >= earliestEnd {
      for (id, hold) in holds where hold.end <= now {
        held -= hold.outstanding
        holds[id] = nil
      }
      earliestEnd = holds.values.reduce(Int64.max) { min($0, $1.end) }
    }
  }
}
