import ArgumentParser
import JSON
import LLMProtocols
import Logging
import NIOHTTP1
import Providers
import Redis
import ServiceKit
import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers) struct SpendLimiterTests {
  /// 2028-02-28T00:00:00Z, in a leap year.
  private static let start: Int64 = 1_835_308_800
  private let clock = ManualTime(.seconds(1_000_000), unixSeconds: Int(Self.start))
  private let record = UsageRecord(
    endpoint: .chat, model: "m", user: "anonymous", start: .zero, promptTokens: 0)

  private let call = ProviderCall(method: .POST, path: "chat/completions", model: "m")

  /// A budget of 10, at a price of 1 per input token.
  private func limiter(per period: Period.Length) throws -> SpendLimiter {
    let options = try UserOptions.parse(
      ["--prices", "unread", "--budget", "10", "--budget-period", period.rawValue], environment: [:]
    )
    let table = try PriceTable(entries: #"{"model":"m","input":1e6,"output":0}"#)
    return SpendLimiter(
      options, prices: { PriceList(table: table) },
      providers: try ProviderSet(named: "a"),
      store: MemoryTokenBudgetStore(time: clock), time: clock, logger: .silent)
  }

  private func admit(_ limiter: SpendLimiter, _ tokens: Int) async throws -> SpendLimiter.Hold {
    try await limiter.admit(
      limiter.hold(for: .anonymous, call, RequestCost(promptTokens: tokens)))
  }

  private func refusal(_ limiter: SpendLimiter) async -> APIError? {
    await #expect(throws: APIError.self) {
      try await admit(limiter, 1)
    }
  }

  @Test(arguments: [(Period.Length.day, 1, "29 Feb"), (.month, 2, "01 Mar")])
  func budgetResetsWithTheCalendar(period: Period.Length, days: Int, date: String) async throws {
    let limiter = try limiter(per: period)
    let hold = try await admit(limiter, 1)
    await limiter.settle(
      limiter.bill(hold, .init(usage: .init(input: 10), isEstimate: false), record: record))
    clock.advance(by: .seconds(days * 86_400 - 1))
    let error = await refusal(limiter)
    #expect(error?.status == 402)
    #expect(error?.error.message.hasSuffix("\(date) 2028 00:00:00 GMT.") == true)
    clock.advance(by: .seconds(1))
    #expect(try await limiter.balance(of: limiter.budget(ofAccount: "anonymous"))?.spent == .zero)
    _ = try await admit(limiter, 1)
  }

  @Test func aHoldHasAllOfTheLikelyCost() async throws {
    let limiter = try limiter(per: .day)
    let first = try await admit(limiter, 7)
    let second = try await admit(limiter, 7)
    #expect(await refusal(limiter)?.status == 429)
    // The second still holds all of its 7, not only the 3 that were left.
    await limiter.settle(
      limiter.bill(first, .init(usage: .init(input: 5), isEstimate: false), record: record))
    #expect(await refusal(limiter)?.status == 429)
    await limiter.release(second)
    _ = try await admit(limiter, 7)
  }

  @Test func holdsLastWhileTheyAreRenewedAndEndWithinAMinute() async throws {
    let limiter = try limiter(per: .month)
    _ = try await admit(limiter, 10)
    for _ in 0..<10 {
      clock.advance(by: .seconds(30))
      await limiter.limiter.renewHolds()
      #expect(await refusal(limiter)?.status == 429)
    }
    clock.advance(by: .seconds(59))
    _ = try await admit(limiter, 1)
  }

  /// One person sends requests of any size, and some end at the most that they can cost.
  @Test(arguments: 1...UInt64(Soak.size(20, soaking: 500)))
  func nobodyOverspendsByMoreThanEightRequests(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    let table = try PriceTable(entries: #"{"model":"m","input":0.001,"output":10}"#)
    let limiter = SpendLimiter(
      try UserOptions.parse(["--prices", "unread"], environment: [:]),
      prices: { PriceList(table: table) }, providers: try ProviderSet(named: "a"),
      store: MemoryTokenBudgetStore(time: clock), time: clock, logger: .silent)
    let budget = Int.random(in: 1...60, using: &random)
    let limits = [#""team": "t""#, #""budget": \#(budget)"#, #""team": "t", "budget": 100"#]
    let caller = try Caller.withKey(
      having: limits[Int(seed % 3)], teams: seed % 3 == 1 ? "{}" : #"{"t": {"budget": \#(budget)}}"#
    )
    var open: [(hold: SpendLimiter.Hold, tokens: Int)] = []
    var spent = 0
    for _ in 0..<400 {
      let tokens = 1000 << Int.random(in: 0...7, using: &random)
      let body = try JSONDocument(parsing: Array(#"{"max_tokens": \#(tokens)}"#.utf8)).root
      let wanted = try limiter.hold(for: caller, call, RequestCost(promptTokens: 1, body: body))
      if let hold = try? await limiter.admit(wanted) {
        open.append((hold, tokens))
        // A million tokens cost 10. Beyond the eight largest, the worst cases must fit.
        #expect(spent + open.map(\.tokens).sorted().dropLast(8).reduce(0, +) <= budget * 100_000)
      }
      guard Int.random(in: 0..<8, using: &random) == 0, let ended = open.popLast() else { continue }
      spent += ended.tokens
      let reading = UsageMeter.Reading(usage: TokenUsage(output: ended.tokens), isEstimate: false)
      await limiter.settle(limiter.bill(ended.hold, reading, record: record))
    }
    #expect(spent > 0)
  }

  @Test(arguments: StoreKind.allCases)
  func ledgerCountsRepeatsOnceAndBoundsModels(kind: StoreKind) async throws {
    let clients: [StoreKind: RedisClient?] = [
      .redis6: SharedServers.redis6, .redis7: SharedServers.redis7, .redis8: SharedServers.redis8,
    ]
    let memory = MemorySpendLedger()
    var ledger: any SpendLedger = memory
    var store: any TokenBudgetStore = MemoryTokenBudgetStore(ledger: memory)
    if case let client?? = clients[kind] {
      ledger = RedisSpendLedger(client: client, keyPrefix: "ledger:")
      store = try await StoreFixture(redis: client, name: "ledger").store
    }
    let limit = TokenLimit(tokens: 1_000_000, interval: .seconds(60))
    for index in 0..<2 * LedgerRow.maximumCount + 2 {
      let admission = try await store.admit(
        "user:a", limit: limit, estimate: 1, holdFor: .seconds(600))
      var reservation = try #require(admission.reservation)
      reservation.ledgerEntry = LedgerEntry(
        account: "user:a", row: LedgerRow(model: "m:\(index)", key: "k", endUser: "u"),
        time: Self.start,
        totals: SpendTotals(requests: 1, inputTokens: 3, estimatedRequests: index == 0 ? 1 : 0))
      // Repeat the rows that are checked below: the first of each kind, and the last.
      reservation.isUnanswered =
        store is RedisTokenBudgetStore && index % LedgerRow.maximumCount < 2
      try await store.settle(reservation, used: 5)
      if reservation.isUnanswered { try await store.settle(reservation, used: 5) }
    }
    for name in ["2028-02", "2028-02-28"] {
      let period = try #require(Period(parsing: name, now: 0))
      let models = try await ledger.spend(of: "user:a", in: period)
      #expect(models.count == 2 * LedgerRow.maximumCount + 1)
      #expect(models["m:\(LedgerRow.maximumCount)\tk\t\t\t"]?.requests == 1)
      #expect(
        models["m:0\tk\t\t\tu"]
          == SpendTotals(
            cost: Money(billionths: 5), requests: 1, inputTokens: 3, estimatedRequests: 1))
      #expect(models["other"]?.requests == 2)
      #expect(try await ledger.accounts(in: period, after: "", limit: 9) == ["user:a"])
      #expect(try await ledger.accounts(in: period, after: "user:a", limit: 9) == [])
    }
  }
}

extension Caller {
  /// The owner of a key with these fields of the keys file.
  fileprivate static func withKey(having fields: String, teams: String) throws -> Caller {
    let hash = SHA256Hash(of: "secret").text
    let text =
      #"{"teams": \#(teams), "keys": [{"sha256": "\#(hash)", "owner": "ada", \#(fields)}]}"#
    let file = try APIKeysReader.read(Array(text.utf8))
    return try Caller("ada", key: file.all.first, claimedTeams: nil, in: file, defaultTools: [])
  }
}
