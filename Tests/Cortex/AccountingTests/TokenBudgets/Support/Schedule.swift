import TestSupport

@testable import Accounting

/// A random sequence of store operations.
struct Schedule {
  enum Step: Sendable {
    case advance(Duration)
    /// Estimates are often close to the remaining budget.
    case admit(user: Int, tokens: Int?, worstCase: Int, sharedRest: Int, holdFor: Duration)
    /// Settles the reservation `back` positions before the last, with `fraction` percent of its
    /// tokens.
    case settle(back: Int, fraction: Int)
    case renew(back: Int, holdFor: Duration)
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
        worstCase: .random(in: 0...limit.tokens / 4, using: &random),
        sharedRest: .random(in: 0...limit.tokens * 4, using: &random),
        holdFor: duration(limit.windowMilliseconds / 4))
    case 12..<17:
      let isOver = Int.random(in: 0..<6, using: &random) == 0
      return .settle(
        back: Int.random(in: 0..<6, using: &random),
        fraction: Int.random(in: 0...(isOver ? 200 : 100), using: &random))
    default:
      return .renew(
        back: Int.random(in: 0..<6, using: &random), holdFor: duration(limit.windowMilliseconds / 4)
      )
    }
  }
}

/// Applies the steps of a schedule to a store.
struct ScheduleRunner {
  /// The result of a step, in a form that is comparable between stores.
  struct Outcome: Equatable {
    var isRefused = false
    var retryAfter: Duration?
    var status: BudgetStatus?
  }

  let fixture: StoreFixture
  let limit: TokenLimit
  /// Those that are admitted and not settled.
  private(set) var reservations: [TokenReservation] = []

  init(_ fixture: StoreFixture, _ limit: TokenLimit) {
    self.fixture = fixture
    self.limit = limit
  }

  mutating func run(_ step: Schedule.Step) async throws -> Outcome {
    switch step {
    case .advance(let duration):
      try await fixture.advance(by: duration)
      return Outcome()
    case .admit(let user, let tokens, let worstCase, let sharedRest, let holdFor):
      var wanted = TokenReservation("user-\(user)", limit: limit, estimate: tokens)
      wanted.worstCase = worstCase
      wanted.sharedRest = sharedRest
      switch try await fixture.store.admit(wanted, holdFor: holdFor) {
      case .admitted(let reservation, let status):
        reservations.append(reservation)
        return Outcome(status: status)
      case .refused(let refusal):
        return Outcome(isRefused: true, retryAfter: refusal.retryAfter, status: refusal.status)
      }
    case .settle(let back, let fraction):
      guard back < reservations.count else { return Outcome() }
      let reservation = reservations.remove(at: reservations.count - 1 - back)
      return Outcome(
        status: try await fixture.settle(reservation, reservation.tokens * fraction / 100))
    case .renew(let back, let holdFor):
      guard back < reservations.count else { return Outcome() }
      try await fixture.store.renew(reservations[reservations.count - 1 - back], holdFor: holdFor)
      return Outcome()
    }
  }
}
