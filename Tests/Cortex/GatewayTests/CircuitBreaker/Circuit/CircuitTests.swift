import Testing

@testable import Gateway

@Suite final class CircuitTests {
  private static let kind = CallKind(model: "m", effort: "high")

  /// A circuit with the default configuration.
  private var circuit = Circuit()
  private var now: Int64 = 1_000_000

  private func call(_ outcome: Circuit.Outcome) -> Circuit.Reply {
    apply(.report(epoch: apply(.admit).epoch, outcome))
  }

  private func fail(times: Int) { for _ in 0..<times { _ = call(.failure) } }

  private func succeed(_ milliseconds: Int, times: Int = 1) {
    for _ in 0..<times { _ = call(.success(Self.kind, latency: .milliseconds(milliseconds))) }
  }

  private func apply(_ command: Circuit.Command) -> Circuit.Reply {
    circuit.apply(command, at: now)
  }

  private var state: Circuit.State { apply(.currentState).state }

  @Test func opensAtTheThirdFailure() {
    fail(times: 2)
    #expect(state == .closed)
    #expect(call(.failure).state == .open)
    #expect(apply(.admit).decision == .rejected)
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
    let refusal = apply(.admit)
    #expect(refusal.decision == .rejected && refusal.wait == 1)
    now += 1
    #expect(state == .halfOpen)
    #expect(apply(.admit).decision == .probe)
    #expect(apply(.admit).decision == .rejected)
    #expect(state == .halfOpen)
  }

  @Test func successfulProbeCloses() {
    fail(times: 3)
    now += 60_000
    succeed(100)
    #expect(state == .closed)
    #expect(apply(.admit).decision == .accepted)
    // Earlier failures no longer count.
    fail(times: 2)
    #expect(state == .closed)
  }

  @Test func failedProbeOpensForTheFullDuration() {
    fail(times: 3)
    now += 70_000
    fail(times: 1)
    now += 59_999
    #expect(state == .open)
    now += 1
    #expect(apply(.admit).decision == .probe)
  }

  @Test func abandonedProbeReleasesItsLease() {
    fail(times: 3)
    now += 60_000
    let probe = apply(.admit)
    #expect(apply(.report(epoch: probe.epoch, .abandoned)).state == .halfOpen)
    #expect(apply(.report(epoch: probe.epoch, .failure)).decision == .rejected)
    #expect(apply(.admit).decision == .probe)
  }

  @Test func probeLeaseExpires() {
    fail(times: 3)
    now += 60_000
    let dead = apply(.admit)
    now += 29_999
    #expect(apply(.admit).decision == .rejected)
    now += 1
    #expect(apply(.admit).decision == .probe)
    #expect(apply(.renew(epoch: dead.epoch)).decision == .rejected)
    let late = apply(
      .report(epoch: dead.epoch, .success(Self.kind, latency: .seconds(90))))
    #expect(late.decision == .rejected && late.state == .halfOpen)
  }

  @Test func renewedProbeKeepsItsLease() {
    fail(times: 3)
    now += 60_000
    let probe = apply(.admit)
    for _ in 0..<20 {
      now += 29_000
      #expect(apply(.renew(epoch: probe.epoch)).decision == .accepted)
      #expect(apply(.admit).decision == .rejected)
    }
    #expect(apply(.report(epoch: probe.epoch, .failure)).state == .open)
  }

  @Test func ignoresOutcomesFromEarlierEpochs() {
    let early = apply(.admit)
    fail(times: 3)
    let success = Circuit.Outcome.success(Self.kind, latency: .zero)
    #expect(apply(.report(epoch: early.epoch, success)).state == .open)
    now += 60_000
    #expect(apply(.report(epoch: early.epoch, success)).state == .halfOpen)
    succeed(100)
    for _ in 0..<3 {
      #expect(apply(.report(epoch: early.epoch, .failure)).state == .closed)
    }
  }

  @Test func opensWhenMoreThanHalfTheCallsAreSlow() {
    succeed(100, times: 20)
    // Ten of them were classified, and none was slow.
    succeed(1000, times: 10)
    #expect(state == .closed)
    succeed(1000)
    #expect(state == .open)
  }

  @Test func slowShareNeedsEnoughCalls() {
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

  @Test func clockGoingBackwardProlongsNoState() {
    fail(times: 3)
    now -= 500_000
    #expect(apply(.admit).wait == 60_000)
    now += 60_000
    #expect(apply(.admit).decision == .probe)
    now -= 100_000
    #expect(apply(.admit).decision == .rejected)
    now += 60_000
    #expect(apply(.admit).decision == .probe)
  }

  @Test func stateRawValuesMatchTheMetric() {
    #expect(Circuit.State.closed.rawValue == 0)
    #expect(Circuit.State.halfOpen.rawValue == 1)
    #expect(Circuit.State.open.rawValue == 2)
  }

  @Test func clampsInvalidSettings() {
    var configuration = CircuitConfiguration()
    configuration.failureThreshold = 0
    configuration.window = .zero
    configuration.slowCallRatio = 1
    configuration.slowZScore = .nan
    circuit = Circuit(configuration)
    #expect(apply(.report(epoch: 0, .failure)).state == .open)
  }
}
