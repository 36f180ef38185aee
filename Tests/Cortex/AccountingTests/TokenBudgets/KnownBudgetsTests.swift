import Testing

@testable import Accounting

@Suite struct KnownBudgetsTests {
  private let limit = TokenLimit(tokens: 10, interval: .seconds(60))
  private var known = KnownBudgets()

  private var request: TokenReservation { TokenReservation("ann", limit: limit, estimate: 1) }

  private mutating func record(used: Int, isComplete: Bool) {
    let status = BudgetStatus(
      limit: limit, used: used, held: 0, timeUntilReset: .zero)
    known.record(status, of: request.user, isComplete: isComplete, now: 0)
  }

  @Test(arguments: [(2, false, 7), (9, false, 9), (2, true, 2)])
  mutating func theHigherTotalCountsUntilRedisHasAllCharges(
    reported: Int, isComplete: Bool, expected: Int
  ) {
    record(used: 3, isComplete: true)
    known.settle(request, used: 4, isShared: false, now: 0)
    record(used: reported, isComplete: isComplete)
    let used = known.status(of: request, now: 0).used
    #expect(used == expected)
  }

  @Test mutating func aKnownTotalLeavesTheWindow() {
    record(used: 10, isComplete: true)
    let before = known.admit(request, now: 59_000)
    let after = known.admit(request, now: 61_000)
    #expect(before.reservation == nil)
    #expect(after.reservation != nil)
  }
}
