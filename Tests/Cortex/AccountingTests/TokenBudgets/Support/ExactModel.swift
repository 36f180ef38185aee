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
    var expiresAt: Int64
  }

  private(set) var charges: [Charge] = []
  private var holds: [RandomID: Hold] = [:]

  /// The tokens used in the `windowMilliseconds` before `now`.
  func used(in windowMilliseconds: Int64, now: Int64) -> Int {
    charges.filter { $0.time > now - windowMilliseconds }.reduce(0) { $0 + $1.tokens }
  }

  func held(now: Int64) -> Int {
    holds.values.filter { $0.expiresAt > now }.reduce(0) { $0 + $1.tokens }
  }

  mutating func admitted(_ reservation: TokenReservation, tokens: Int, until end: Int64) {
    holds[reservation.id] = Hold(tokens: tokens, expiresAt: end)
  }

  mutating func renewed(_ reservation: TokenReservation, until end: Int64, now: Int64) {
    if holds[reservation.id]?.expiresAt ?? 0 > now { holds[reservation.id]?.expiresAt = end }
  }

  mutating func settled(_ reservation: TokenReservation, used: Int, now: Int64) {
    holds[reservation.id] = nil
    charges.append(Charge(time: now, tokens: used))
  }
}
