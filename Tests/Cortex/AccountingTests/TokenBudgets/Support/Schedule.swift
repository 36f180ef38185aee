import TestSupport

@testable import Accounting

/// A random sequence of store operations.
struct Schedule {
  enum Step: Sendable {
    case advance(Duration)
    /// Estimates are often close to the remaining budget.
    case admit(user: Int, tokens: Int?, holdFor: Duration)
    /// Settles the reservation `back` positions before the last, with `fraction` percent of its
    /// tokens.
    case settle(back: Int, fraction: Int, keepFor: Duration?)
    /// Repeats the last settlement with its original reservation.
    case repeatSettlement
  }

  let limit: TokenLimit
  let users: Int
  private var random: SeededRandom

  init(seed: UInt64, limit: TokenLimit, users: Int = 1) {
    random = SeededRandom(seed: seed)
    self.limit = limit
    self.users = users
  }

  private mutating func duration(_ upper: Int64) -> Duration {
    .milliseconds(Int64.random(in: 0...upper, using: &random))
  }

  mutating func next() -> Step {
    switch Int.random(in: 0..<20, using: &random) {
    case 0..<6:
      // Mostly within a bucket, sometimes across a few, and rarely beyond the window.
      switch Int.random(in: 0..<10, using: &random) {
      case 0..<5: return .advance(duration(limit.bucketMilliseconds / 2))
      case 5..<9: return .advance(duration(limit.bucketMilliseconds * 8))
      default: return .advance(duration(limit.windowMilliseconds * 2))
      }
    case 6..<12:
      let tokens: Int? =
        switch Int.random(in: 0..<8, using: &random) {
        case 0: nil
        case 1: limit.tokens + Int.random(in: -2...2, using: &random)
        default: Int.random(in: 0...(limit.tokens / 4), using: &random)
        }
      return .admit(
        user: Int.random(in: 0..<users, using: &random), tokens: tokens,
        holdFor: duration(limit.windowMilliseconds / 4))
    case 12..<19:
      let isOver = Int.random(in: 0..<6, using: &random) == 0
      return .settle(
        back: Int.random(in: 0..<6, using: &random),
        fraction: Int.random(in: 0...(isOver ? 200 : 100), using: &random),
        keepFor: Int.random(in: 0..<3, using: &random) == 0
          ? duration(limit.windowMilliseconds / 4) : nil)
    default: return .repeatSettlement
    }
  }
}

/// Applies the steps of a schedule to a store.
struct ScheduleRunner {
  /// The result of a step, in a form that is comparable between stores.
  struct Outcome: Equatable {
    var reason: TokenRefusal.Reason?
    var retryAfter: Duration?
    var status: BudgetStatus?
    var charged = 0
    var expiresAt: Int64 = 0
  }

  let fixture: StoreFixture
  let limit: TokenLimit
  private(set) var reservations: [TokenReservation] = []
  private var last: (TokenReservation, used: Int, keepFor: Duration?)?

  init(_ fixture: StoreFixture, _ limit: TokenLimit) {
    self.fixture = fixture
    self.limit = limit
  }

  mutating func run(_ step: Schedule.Step) async throws -> Outcome {
    switch step {
    case .advance(let duration):
      try await fixture.advance(by: duration)
      return Outcome()
    case .admit(let user, let tokens, let holdFor):
      switch try await fixture.admit("user-\(user)", limit, tokens, holdFor: holdFor) {
      case .admitted(let reservation, let status):
        reservations.append(reservation)
        return Outcome(status: status, expiresAt: reservation.expiresAt)
      case .refused(let refusal):
        return Outcome(
          reason: refusal.reason, retryAfter: refusal.retryAfter, status: refusal.status)
      }
    case .settle(let back, let fraction, let keepFor):
      guard back < reservations.count else { return Outcome() }
      let index = reservations.count - 1 - back
      let reservation = reservations[index]
      let used = reservation.tokens * fraction / 100
      last = (reservation, used, keepFor)
      let settlement = try await fixture.settle(reservation, used, keepFor: keepFor)
      reservations[index] = settlement.reservation
      return Outcome(settlement)
    case .repeatSettlement:
      guard let last else { return Outcome() }
      return Outcome(try await fixture.settle(last.0, last.used, keepFor: last.keepFor))
    }
  }
}

extension ScheduleRunner.Outcome {
  fileprivate init(_ settlement: TokenSettlement) {
    status = settlement.status
    charged = settlement.reservation.charged
    expiresAt = settlement.reservation.expiresAt
  }
}
