import Testing

@testable import Gateway

@Suite final class LatencySamplesTests {
  private var rules = CircuitRules()
  private var samples = LatencySamples()

  private var table = LatencyTable()

  private func judge(_ latency: Int64) -> Bool? { samples.judge(latency, rules) }

  private func judge(_ latency: Int64, of kind: CallKind) -> Bool? {
    table.judge(latency, of: kind, rules)
  }

  private func remember(_ latencies: [Int64]) {
    for latency in latencies { _ = judge(latency) }
  }

  @Test func tenAreNeededForAVerdict() {
    for _ in 0..<10 { #expect(judge(100) == nil) }
    #expect(judge(100) == false)
    #expect(judge(500) == true)
  }

  @Test func theScoreIsThatOfTheSpreadSoFar() {
    // Median 110, median deviation 5, so the unit is 11, a tenth of the median.
    remember([100, 105, 105, 110, 110, 110, 110, 115, 115, 120])
    #expect(judge(132) == false)
    #expect(judge(133) == true)

    // Median 200, median deviation 100: the unit is 148.26, and 496.52 the limit.
    samples = LatencySamples()
    remember([50, 100, 100, 150, 200, 200, 300, 300, 400, 400])
    #expect(judge(496) == false)
    samples = LatencySamples()
    remember([50, 100, 100, 150, 200, 200, 300, 300, 400, 400])
    #expect(judge(497) == true)
  }

  @Test func oneGiantValueHidesNoSlowCall() {
    remember([100, 100, 110, 110, 120, 120, 100, 110, 120])
    #expect(judge(.max) == nil)
    #expect(judge(200) == true)
    #expect(judge(130) == false)
    #expect(samples.values.max().map { $0 <= LatencySamples.longest } == true)
  }

  @Test func slowCallsBecomeNormalOnlyOnceTheyAreTheMost() {
    remember(Array(repeating: 100, count: 64))
    for _ in 0..<32 { #expect(judge(1000) == true) }
    #expect(judge(121) == true)
    // And then by one step only: the limit that was.
    #expect(judge(1000) == true)
    #expect(judge(140) == false)
  }

  @Test func lastingSlownessIsNormalInTheEnd() {
    remember(Array(repeating: 100, count: 64))
    var slow = 0
    while judge(1000) == true, slow < 10_000 { slow += 1 }
    #expect((32...2000).contains(slow))
  }

  @Test func callsThatAllTakeTheSameAreNotSlowForALittleMore() {
    remember(Array(repeating: 0, count: 20))
    #expect(judge(2) == false)
    #expect(judge(3) == true)
  }

  @Test func kindsAreJudgedByTheirOwn() {
    let quick = CallKind(model: "m", effort: "low")
    let slow = CallKind(model: "m", effort: "high")
    for _ in 0..<10 {
      _ = judge(100, of: quick)
      _ = judge(10_000, of: slow)
    }
    #expect(judge(10_000, of: slow) == false)
    #expect(judge(10_000, of: quick) == true)
  }

  @Test func theKindThatWasUsedLeastRecentlyMakesRoom() {
    rules.maximumKinds = 2
    let kinds = ["a", "b", "c"].map { CallKind(model: $0) }
    for kind in [kinds[0], kinds[1], kinds[0], kinds[2]] { _ = judge(1, of: kind) }
    #expect(Set(table.entries.keys) == [kinds[0], kinds[2]])
  }

  @Test func longNamesAreCut() {
    let long = String(repeating: "ü", count: 10_000)
    #expect(CallKind(model: long, effort: long).text.utf8.count < 300)
    #expect(CallKind(model: "m", effort: "high").text == "m high")
    #expect(
      CallKind(model: "m", effort: "high", isStreamed: true) != CallKind(model: "m", effort: "high")
    )
  }
}
