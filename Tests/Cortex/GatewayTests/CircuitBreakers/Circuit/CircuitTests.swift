import Testing

@testable import Gateway

@Suite final class CircuitTests {
  private static let kind = CallKind(model: "m", effort: "high")

  /// With the rules of the specification, at 1000 s.
  private var circuit = Circuit()
  private var now: Int64 = 1_000_000

  private func call(_ outcome: Circuit.Outcome) -> Circuit.Answer {
    ask(.settle(era: ask(.admit).era, outcome))
  }

  private func fail(times: Int) { for _ in 0..<times { _ = call(.failure) } }

  private func succeed(_ milliseconds: Int, times: Int = 1) {
    for _ in 0..<times { _ = call(.success(Self.kind, latency: .milliseconds(milliseconds))) }
  }

  private func ask(_ question: Circuit.Question) -> Circuit.Answer {
    circuit.ask(question, at: now)
  }

  private var state: Circuit.State { ask(.look).state }

  @Test func opensAtTheThirdFailure() {
    fail(times: 2)
    #expect(state == .closed)
    #expect(call(.failure).state == .open)
    #expect(ask(.admit).verdict == .no)
  }

  @Test func failuresOutOfTheWindowDoNotCount() {
    fail(times: 2)
    now += 119_999
    succeed(100)
    fail(times: 1)
    #expect(state == .open)

    circuit = Circuit()
    fail(times: 2)
    now += 120_000
    fail(times: 2)
    #expect(state == .closed)
  }

  @Test func isHalfOpenAfterAMinuteWithOneProbe() {
    fail(times: 3)
    now += 59_999
    #expect(state == .open)
    let refusal = ask(.admit)
    #expect(refusal.verdict == .no && refusal.wait == 1)
    now += 1
    #expect(state == .halfOpen)
    #expect(ask(.admit).verdict == .probe)
    #expect(ask(.admit).verdict == .no)
    #expect(state == .halfOpen)
  }

  @Test func theProbesSuccessCloses() {
    fail(times: 3)
    now += 60_000
    succeed(100)
    #expect(state == .closed)
    #expect(ask(.admit).verdict == .yes)
    // What was before is forgotten.
    fail(times: 2)
    #expect(state == .closed)
  }

  @Test func theProbesFailureOpensForTheFullTime() {
    fail(times: 3)
    now += 70_000
    fail(times: 1)
    now += 59_999
    #expect(state == .open)
    now += 1
    #expect(ask(.admit).verdict == .probe)
  }

  @Test func anAbandonedProbeGivesItsPlaceBack() {
    fail(times: 3)
    now += 60_000
    let probe = ask(.admit)
    #expect(ask(.settle(era: probe.era, .abandoned)).state == .halfOpen)
    #expect(ask(.settle(era: probe.era, .failure)).verdict == .no)
    #expect(ask(.admit).verdict == .probe)
  }

  @Test func aProbeThatIsSilentLosesItsPlace() {
    fail(times: 3)
    now += 60_000
    let dead = ask(.admit)
    now += 29_999
    #expect(ask(.admit).verdict == .no)
    now += 1
    #expect(ask(.admit).verdict == .probe)
    #expect(ask(.renew(era: dead.era)).verdict == .no)
    let late = ask(
      .settle(era: dead.era, .success(Self.kind, latency: .seconds(90))))
    #expect(late.verdict == .no && late.state == .halfOpen)
  }

  @Test func aRenewedProbeKeepsItsPlace() {
    fail(times: 3)
    now += 60_000
    let probe = ask(.admit)
    for _ in 0..<20 {
      now += 29_000
      #expect(ask(.renew(era: probe.era)).verdict == .yes)
      #expect(ask(.admit).verdict == .no)
    }
    #expect(ask(.settle(era: probe.era, .failure)).state == .open)
  }

  @Test func callsOfBeforeHaveNoSay() {
    let early = ask(.admit)
    fail(times: 3)
    let success = Circuit.Outcome.success(Self.kind, latency: .zero)
    #expect(ask(.settle(era: early.era, success)).state == .open)
    now += 60_000
    #expect(ask(.settle(era: early.era, success)).state == .halfOpen)
    succeed(100)
    for _ in 0..<3 {
      #expect(ask(.settle(era: early.era, .failure)).state == .closed)
    }
  }

  @Test func opensWhenMoreThanHalfTheCallsAreSlow() {
    succeed(100, times: 20)
    // Ten of them could be judged, and none was slow.
    succeed(1000, times: 10)
    #expect(state == .closed)
    succeed(1000)
    #expect(state == .open)
  }

  @Test func fewCallsAreNoShare() {
    succeed(100, times: 10)
    succeed(1000, times: 9)
    #expect(state == .closed)
    succeed(1000)
    #expect(state == .open)
  }

  @Test func slowCallsOutOfTheWindowDoNotCount() {
    succeed(100, times: 10)
    succeed(1000, times: 9)
    now += 120_000
    succeed(1000, times: 5)
    #expect(state == .closed)
  }

  @Test func aClockThatIsSetBackProlongsNothing() {
    fail(times: 3)
    now -= 500_000
    #expect(ask(.admit).wait == 60_000)
    now += 60_000
    #expect(ask(.admit).verdict == .probe)
    now -= 100_000
    #expect(ask(.admit).verdict == .no)
    now += 60_000
    #expect(ask(.admit).verdict == .probe)
  }

  @Test func theStatesAreTheNumbersOfTheMetric() {
    #expect(Circuit.State.closed.rawValue == 0)
    #expect(Circuit.State.halfOpen.rawValue == 1)
    #expect(Circuit.State.open.rawValue == 2)
  }

  @Test func saysWhatIsWrongWithRules() {
    #expect(CircuitRules().faults.isEmpty)
    var rules = CircuitRules()
    rules.failureThreshold = 0
    rules.window = .zero
    rules.slowShare = 1
    rules.slowScore = .nan
    #expect(rules.faults.count == 4)
    circuit = Circuit(rules)
    #expect(ask(.settle(era: 0, .failure)).state == .open)
  }
}
