@testable import Gateway

/// One user's budget, counted token by token and without thought for cost.
struct ExactModel {
  struct Charge {
    let time: Int64
    let tokens: Int
  }

  struct Hold {
    let tokens: Int
    var charged = 0
    var end: Int64
  }

  private(set) var charges: [Charge] = []
  private var holds: [RandomID: Hold] = [:]

  /// What was used in the `windowMilliseconds` before `now`.
  func used(in windowMilliseconds: Int64, now: Int64) -> Int {
    charges.filter { $0.time > now - windowMilliseconds }.reduce(0) { $0 + $1.tokens }
  }

  func held(now: Int64) -> Int {
    holds.values.filter { $0.end > now }.reduce(0) { $0 + max(0, $1.tokens - $1.charged) }
  }

  mutating func admitted(_ reservation: TokenReservation) {
    holds[reservation.id] = Hold(tokens: reservation.tokens, end: reservation.end)
  }

  /// - Parameters:
  ///   - before: the reservation that was settled with.
  ///   - keptUntil: nil: for good.
  mutating func settled(
    _ before: TokenReservation, used: Int, keptUntil: Int64?, now: Int64
  ) {
    var counted = before.charged
    if var hold = holds[before.id], hold.end > now {
      counted = hold.charged
      hold.charged = max(hold.charged, used)
      if let keptUntil { hold.end = keptUntil }
      holds[before.id] = keptUntil == nil ? nil : hold
    } else {
      holds[before.id] = nil
      // Settled for good before: a repetition.
      if now < before.end { return }
    }
    if used > counted { charges.append(Charge(time: now, tokens: used - counted)) }
  }
}
