import LLMProtocols

@testable import Accounting

/// An exact but slow reference model of one user's budget.
struct ExactModel {
  struct Charge {
    let time: Int64
    let tokens: Int
  }

  struct Hold {
    let tokens: Int
    var charged = 0
    var expiresAt: Int64
  }

  private(set) var charges: [Charge] = []
  private var holds: [RandomID: Hold] = [:]

  /// The tokens used in the `windowMilliseconds` before `now`.
  func used(in windowMilliseconds: Int64, now: Int64) -> Int {
    charges.filter { $0.time > now - windowMilliseconds }.reduce(0) { $0 + $1.tokens }
  }

  func held(now: Int64) -> Int {
    holds.values.filter { $0.expiresAt > now }.reduce(0) { $0 + max(0, $1.tokens - $1.charged) }
  }

  mutating func admitted(_ reservation: TokenReservation) {
    holds[reservation.id] = Hold(tokens: reservation.tokens, expiresAt: reservation.expiresAt)
  }

  /// - Parameters:
  ///   - before: The reservation passed to the store.
  ///   - keptUntil: `nil` for a final settlement.
  mutating func settled(
    _ before: TokenReservation, used: Int, keptUntil: Int64?, now: Int64
  ) {
    var counted = before.charged
    if var hold = holds[before.id], hold.expiresAt > now {
      counted = hold.charged
      hold.charged = max(hold.charged, used)
      if let keptUntil { hold.expiresAt = keptUntil }
      holds[before.id] = keptUntil == nil ? nil : hold
    } else {
      holds[before.id] = nil
      // The hold was already settled, so this is a repetition.
      if now < before.expiresAt { return }
    }
    if used > counted { charges.append(Charge(time: now, tokens: used - counted)) }
  }
}
