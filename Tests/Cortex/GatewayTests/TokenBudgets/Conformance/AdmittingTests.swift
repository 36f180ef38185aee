import Testing

@testable import Gateway

/// What every store promises of admitting and settling.
@Suite(.sharedServers, .timeLimit(.minutes(5))) struct AdmittingTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(3600))

  @Test(arguments: StoreKind.allCases)
  func aRequestHoldsItsEstimateAndThenCountsWhatItUsed(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let first = try await subject.admit("ann", limit, 60)
    #expect(first.standing.used == 0)
    #expect(first.standing.held == 60)
    #expect(first.standing.remaining == 40)
    #expect(first.reservation?.isHeld == true)
    let second = try await subject.admit("ann", limit, 41)
    #expect(second.refusal?.reason == .spent)
    #expect(second.standing == first.standing)
    // It depends on what the first gives back.
    #expect(second.refusal?.retryAfter == .zero)
    let settled = try await subject.settle(try #require(first.reservation), 25)
    #expect(settled.standing.used == 25)
    #expect(settled.standing.held == 0)
    #expect(settled.reservation.charged == 25)
    #expect(!settled.reservation.isHeld)
    #expect(try await subject.admit("ann", limit, 75).standing.remaining == 0)
  }

  @Test(arguments: StoreKind.allCases)
  func usersHaveBudgetsOfTheirOwn(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let names = [
      "ann", "Ann", "", " ", "a:b", "{ann}", "ann\u{0}", "\u{E9}", "e\u{301}",
      String(repeating: "x", count: 100_000),
    ]
    for name in names { try await subject.use(name, limit, 100) }
    for name in names {
      #expect(try await subject.admit(name, limit, 1).refusal?.reason == .spent)
    }
    // So has another interval; another number is another limit of the same budget.
    let longer = TokenLimit(tokens: 100, interval: .seconds(7200))
    #expect(try await subject.admit("ann", longer, 100).reservation != nil)
    let larger = TokenLimit(tokens: 150, interval: .seconds(3600))
    #expect(try await subject.admit("ann", larger, 50).standing.remaining == 0)
  }

  @Test(arguments: StoreKind.allCases)
  func withoutAnEstimateATokenIsHeld(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    try await subject.use("ann", limit, 97)
    var open: [TokenReservation] = []
    for estimate in [nil, 0, -7] {
      open.append(try await subject.hold("ann", limit, estimate))
    }
    #expect(try await subject.admit("ann", limit).refusal?.reason == .spent)
    // Those in flight use what they use.
    for reservation in open { _ = try await subject.settle(reservation, 50) }
    let after = try await subject.admit("ann", limit)
    #expect(after.standing.used == 247)
    #expect(after.standing.remaining == 0)
    #expect(after.refusal?.reason == .spent)
  }

  @Test(arguments: StoreKind.allCases)
  func anEstimateAboveTheLimitIsNeverAdmitted(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let refusal = try await subject.admit("ann", limit, 101).refusal
    #expect(refusal?.reason == .tooLarge)
    #expect(refusal?.retryAfter == nil)
    #expect(refusal?.standing.untilRoom == .zero)
    let nothing = TokenLimit(tokens: 0, interval: .seconds(3600))
    let none = try await subject.admit("ann", nothing)
    #expect(none.refusal?.reason == .tooLarge)
    #expect(none.standing.untilRoom == nil)
    #expect(none.standing.untilReset == .zero)
  }

  @Test(arguments: StoreKind.allCases)
  func theWindowSlides(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    for _ in 0..<10 {
      try await subject.use("ann", limit, 10)
      try await subject.advance(by: .seconds(300))
    }
    // 50 minutes later the first is still there.
    let refusal = try #require(try await subject.admit("ann", limit, 20).refusal)
    #expect(refusal.standing.used == 100)
    let wait = try #require(refusal.retryAfter)
    // The second was used 45 minutes ago: it leaves in 15, and part of a minute.
    #expect((.seconds(900)...(.seconds(960))).contains(wait))
    #expect(try #require(refusal.standing.untilRoom) <= wait - .seconds(300))
    try await subject.advance(by: wait - .milliseconds(1))
    #expect(try await subject.admit("ann", limit, 20).reservation == nil)
    try await subject.advance(by: .milliseconds(1))
    let admission = try await subject.admit("ann", limit, 20)
    #expect(admission.standing.used == 80)
    #expect(admission.reservation != nil)
  }

  @Test(arguments: StoreKind.allCases)
  func afterTheResetTheBudgetIsWhole(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    try await subject.use("ann", limit, 10)
    try await subject.advance(by: .seconds(700))
    let standing = try await subject.use("ann", limit, 20).standing
    #expect((.seconds(3600)...(.seconds(3660))).contains(standing.untilReset))
    try await subject.advance(by: standing.untilReset - .milliseconds(1))
    #expect(try await subject.admit("ann", limit, 1000).standing.used == 20)
    try await subject.advance(by: .milliseconds(1))
    let whole = try await subject.admit("ann", limit, 1000).standing
    #expect(whole.remaining == 100)
    #expect(whole.untilReset == .zero)
    // What is held counts as if it was used now.
    let held = try await subject.admit("ann", limit, 1).standing
    #expect((.seconds(3600)...(.seconds(3660))).contains(held.untilReset))
  }
}
