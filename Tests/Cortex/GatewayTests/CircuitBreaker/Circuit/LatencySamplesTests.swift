import Testing

@testable import Gateway

@Suite final class LatencySamplesTests {
  private var configuration = CircuitConfiguration()
  private var samples = LatencySamples()

  private var table = LatencyTable()

  private func classify(_ latency: Int64) -> Bool? { samples.classify(latency, configuration) }

  private func classify(_ latency: Int64, of kind: CallKind) -> Bool? {
    table.classify(latency, of: kind, configuration)
  }

  private func append(_ latencies: [Int64]) {
    for latency in latencies { _ = classify(latency) }
  }

  @Test func needsTenSamplesToClassify() {
    for _ in 0..<10 { #expect(classify(100) == nil) }
    #expect(classify(100) == false)
    #expect(classify(500) == true)
  }

  @Test func thresholdFollowsTheMedianDeviation() {
    // Median 110, median deviation 5, so the unit is 11, a tenth of the median.
    append([100, 105, 105, 110, 110, 110, 110, 115, 115, 120])
    #expect(classify(132) == false)
    #expect(classify(133) == true)

    // Median 200, median deviation 100: the unit is 148.26, and 496.52 the limit.
    samples = LatencySamples()
    append([50, 100, 100, 150, 200, 200, 300, 300, 400, 400])
    #expect(classify(496) == false)
    samples = LatencySamples()
    append([50, 100, 100, 150, 200, 200, 300, 300, 400, 400])
    #expect(classify(497) == true)
  }

  @Test func outlierDoesNotHideSlowCalls() {
    append([100, 100, 110, 110, 120, 120, 100, 110, 120])
    #expect(classify(.max) == nil)
    #expect(classify(200) == true)
    #expect(classify(130) == false)
    #expect(samples.values.max().map { $0 <= LatencySamples.maximum } == true)
  }

  @Test func baselineRisesOnlyWhenMostCallsAreSlow() {
    append(Array(repeating: 100, count: 64))
    for _ in 0..<32 { #expect(classify(1000) == true) }
    #expect(classify(121) == true)
    // The baseline rises by one step only, to the previous threshold.
    #expect(classify(1000) == true)
    #expect(classify(140) == false)
  }

  @Test func lastingSlownessBecomesTheBaseline() {
    append(Array(repeating: 100, count: 64))
    var slow = 0
    while classify(1000) == true, slow < 10_000 { slow += 1 }
    #expect((32...2000).contains(slow))
  }

  @Test func constantLatenciesTolerateSmallIncreases() {
    append(Array(repeating: 0, count: 20))
    #expect(classify(2) == false)
    #expect(classify(3) == true)
  }

  @Test func kindsAreClassifiedSeparately() {
    let quick = CallKind(model: "m", effort: "low")
    let slow = CallKind(model: "m", effort: "high")
    for _ in 0..<10 {
      _ = classify(100, of: quick)
      _ = classify(10_000, of: slow)
    }
    #expect(classify(10_000, of: slow) == false)
    #expect(classify(10_000, of: quick) == true)
  }

  @Test func evictsTheLeastRecentlyUsedKind() {
    configuration.maximumKinds = 2
    let kinds = ["a", "b", "c"].map { CallKind(model: $0) }
    for kind in [kinds[0], kinds[1], kinds[0], kinds[2]] { _ = classify(1, of: kind) }
    #expect(Set(table.entries.keys) == [kinds[0], kinds[2]])
  }

  @Test func truncatesLongNames() {
    let long = String(repeating: "ü", count: 10_000)
    #expect(CallKind(model: long, effort: long).text.utf8.count < 300)
    #expect(CallKind(model: "m", effort: "high").text == "m high")
    #expect(
      CallKind(model: "m", effort: "high", isStreamed: true) != CallKind(model: "m", effort: "high")
    )
  }
}
