import Redis

/// What the scripts say; see ``BudgetScripts``.
struct BudgetAnswer: Sendable {
  private let numbers: [Int64]

  init?(_ reply: RESPValue) {
    let numbers = (reply.array ?? []).compactMap(\.integer)
    guard numbers.count == 9 else { return nil }
    self.numbers = numbers
  }

  func admission(of reservation: TokenReservation) -> TokenAdmission {
    let standing = standing(reservation.limit)
    let reason: TokenRefusal.Reason
    switch numbers[0] {
    case 1: return .admitted(settled(reservation), standing)
    case -1: reason = .tooLarge
    case -2: reason = .tooManyInFlight
    default: reason = .spent
    }
    return .refused(
      TokenRefusal(reason: reason, standing: standing, retryAfter: duration(numbers[5])))
  }

  func settlement(of reservation: TokenReservation, keepFor: Duration?) -> TokenSettlement {
    let next = settled(reservation)
    return TokenSettlement(
      reservation: next.held(for: next.isHeld ? keepFor : nil),
      standing: standing(reservation.limit))
  }

  private func settled(_ reservation: TokenReservation) -> TokenReservation {
    var next = reservation
    next.charged = Int(numbers[6])
    next.end = numbers[7]
    next.generation = numbers[8]
    return next
  }

  private func standing(_ limit: TokenLimit) -> BudgetStanding {
    BudgetStanding(
      limit: limit, used: Int(numbers[1]), held: Int(numbers[2]),
      untilRoom: duration(numbers[3]), untilReset: .milliseconds(numbers[4]))
  }

  private func duration(_ milliseconds: Int64) -> Duration? {
    milliseconds < 0 ? nil : .milliseconds(milliseconds)
  }
}
