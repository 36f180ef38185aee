import Testing

@testable import Accounting

/// The admission rules that every store must follow.
@Suite(.sharedServers, .timeLimit(.minutes(5))) struct AdmissionTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(3600))

  @Test(arguments: StoreKind.allCases)
  func holdsTheEstimateAndThenChargesTheUsage(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let first = try await fixture.admit("ann", limit, 60)
    #expect(first.status.used == 0)
    #expect(first.status.held == 60)
    #expect(first.status.remaining == 40)
    #expect(first.reservation?.isHeld == true)
    let second = try await fixture.admit("ann", limit, 41)
    #expect(second.status == first.status)
    // Only the first request's hold is in the way.
    #expect(second.refusal?.retryAfter == .zero)
    let settled = try await fixture.settle(try #require(first.reservation), 25)
    #expect(settled.used == 25)
    #expect(settled.held == 0)
    #expect(try await fixture.admit("ann", limit, 75).status.remaining == 0)
  }

  @Test(arguments: StoreKind.allCases)
  func usersHaveSeparateBudgets(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let names = [
      "ann", "Ann", "", " ", "a:b", "{ann}", "ann\u{0}", "\u{E9}", "e\u{301}",
      String(repeating: "x", count: 100_000),
    ]
    for name in names { try await fixture.use(name, limit, 100) }
    for name in names {
      #expect(try await fixture.admit(name, limit, 1).refusal != nil)
    }
    // Another interval is a separate budget. Another token limit applies to the same budget.
    let longer = TokenLimit(tokens: 100, interval: .seconds(7200))
    #expect(try await fixture.admit("ann", longer, 100).reservation != nil)
    let larger = TokenLimit(tokens: 150, interval: .seconds(3600))
    #expect(try await fixture.admit("ann", larger, 50).status.remaining == 0)
  }

  @Test(arguments: StoreKind.allCases)
  func holdsOneTokenWithoutAnEstimate(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    try await fixture.use("ann", limit, 97)
    var open: [TokenReservation] = []
    for estimate in [nil, 0, -7] {
      open.append(try await fixture.hold("ann", limit, estimate))
    }
    #expect(try await fixture.admit("ann", limit).refusal != nil)
    // Requests in flight can use more than they hold.
    for reservation in open { _ = try await fixture.settle(reservation, 50) }
    let after = try await fixture.admit("ann", limit)
    #expect(after.status.used == 247)
    #expect(after.status.remaining == 0)
    #expect(after.refusal != nil)
  }

  @Test(arguments: StoreKind.allCases)
  func anEstimateAboveTheLimitIsNeverAdmitted(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let refusal = try #require(try await fixture.admit("ann", limit, 101).refusal)
    #expect(refusal.retryAfter == nil)
    let nothing = TokenLimit(tokens: 0, interval: .seconds(3600))
    let none = try await fixture.admit("ann", nothing)
    #expect(try #require(none.refusal).retryAfter == nil)
    #expect(none.status.timeUntilReset == .zero)
  }

  @Test(arguments: StoreKind.allCases)
  func theWindowSlides(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    for _ in 0..<10 {
      try await fixture.use("ann", limit, 10)
      try await fixture.advance(by: .seconds(300))
    }
    // After 50 minutes, the first charge is still in the window.
    let refusal = try #require(try await fixture.admit("ann", limit, 20).refusal)
    #expect(refusal.status.used == 100)
    let wait = try #require(refusal.retryAfter)
    // The second charge is 45 minutes old, so it expires in 15 minutes plus part of a bucket.
    #expect((.seconds(900)...(.seconds(960))).contains(wait))
    let smaller = try await fixture.admit("ann", limit, 1).refusal
    #expect(try #require(smaller?.retryAfter) <= wait - .seconds(300))
    try await fixture.advance(by: wait - .milliseconds(1))
    #expect(try await fixture.admit("ann", limit, 20).reservation == nil)
    try await fixture.advance(by: .milliseconds(1))
    let admission = try await fixture.admit("ann", limit, 20)
    #expect(admission.status.used == 80)
    #expect(admission.reservation != nil)
  }

  @Test(arguments: StoreKind.allCases)
  func budgetIsFullAfterTheReset(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    try await fixture.use("ann", limit, 10)
    try await fixture.advance(by: .seconds(700))
    let status = try await fixture.use("ann", limit, 20)
    #expect((.seconds(3600)...(.seconds(3660))).contains(status.timeUntilReset))
    try await fixture.advance(by: status.timeUntilReset - .milliseconds(1))
    #expect(try await fixture.admit("ann", limit, 1000).status.used == 20)
    try await fixture.advance(by: .milliseconds(1))
    let whole = try await fixture.admit("ann", limit, 1000).status
    #expect(whole.remaining == 100)
    #expect(whole.timeUntilReset == .zero)
    // Held tokens count as if they were used now.
    let held = try await fixture.admit("ann", limit, 1).status
    #expect((.seconds(3600)...(.seconds(3660))).contains(held.timeUntilReset))
  }
}
