import Core
import LocalServers
import TestSupport
import Testing

@testable import Gateway

@Suite(.timeLimit(.minutes(2))) struct CircuitBreakerTests {
  private let time = ManualTime(.seconds(1_000_000))
  private let logs = LogLines()
  private let success = Circuit.Outcome.success(CallKind(model: "m"), latency: .milliseconds(100))

  private func breaker(_ store: MemoryCircuitStore? = nil) -> CircuitBreaker {
    CircuitBreaker(store: store, time: time, logger: logs.logger)
  }

  @Test func worksWithoutAStore() async throws {
    let breaker = breaker()
    try await breaker.fail(times: 3)
    #expect(breaker.state == .open)
    #expect(await breaker.admit() == .refused(retryAfter: .seconds(60)))
    time.advance(by: .seconds(60))
    #expect(breaker.state == .halfOpen)
    let probe = try await breaker.ticket()
    #expect(probe.isProbe)
    #expect(await breaker.admit() == .refused(retryAfter: .seconds(30)))
    await breaker.report(probe, success)
    #expect(breaker.state == .closed)
    #expect(try await !breaker.ticket().isProbe)
    #expect(logs.all.isEmpty)
  }

  @Test func breakersShareStateThroughTheStore() async throws {
    let store = MemoryCircuitStore(time: time)
    let (one, other) = (breaker(store), breaker(store))
    try await one.fail(times: 2)
    try await other.fail(times: 1)
    #expect(await one.admit() == .refused(retryAfter: .seconds(60)))
    #expect(await other.admit() == .refused(retryAfter: .seconds(60)))
    time.advance(by: .seconds(60))
    let probe = try await other.ticket()
    #expect(probe.isProbe)
    #expect(await one.admit() == .refused(retryAfter: .seconds(30)))
    await other.report(probe, success)
    #expect(try await !one.ticket().isProbe)
    #expect(one.state == .closed)
  }

  @Test func idleProcessReadsStateFromTheStore() async throws {
    let store = MemoryCircuitStore(time: time)
    let (one, idle) = (breaker(store), breaker(store))
    try await one.fail(times: 3)
    #expect(idle.state == .closed)
    #expect(await idle.currentState() == .open)
    #expect(idle.state == .open)
  }

  @Test func keepsTheLastKnownStateDuringAnOutage() async throws {
    let store = MemoryCircuitStore(time: time)
    let (one, other) = (breaker(store), breaker(store))
    try await one.fail(times: 3)
    #expect(await other.currentState() == .open)
    time.advance(by: .seconds(20))
    store.fail(.unavailable)
    #expect(await other.admit() == .refused(retryAfter: .seconds(40)))
    time.advance(by: .seconds(40))
    #expect(try await other.ticket().isProbe)
    #expect(await other.admit() == .refused(retryAfter: .seconds(30)))
  }

  @Test func countsLocalFailuresDuringAnOutage() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    let early = try await breaker.ticket()
    store.fail(.unavailable)
    await breaker.report(early, .failure)
    try await breaker.fail(times: 1)
    #expect(breaker.state == .closed)
    try await breaker.fail(times: 1)
    #expect(breaker.state == .open)
  }

  @Test func logsOutageAndRecoveryOnce() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    _ = try await breaker.ticket()
    store.fail(.unavailable)
    for _ in 0..<50 {
      _ = await breaker.admit()
      time.advance(by: .milliseconds(100))
    }
    #expect(
      logs.all == ["warning: The circuit breaker store is unavailable; using local state"])
    // One command per second.
    #expect((5...7).contains(store.commands.current.count))
    store.fail(nil)
    time.advance(by: .seconds(1))
    for _ in 0..<50 { _ = await breaker.admit() }
    #expect(logs.all.dropFirst() == ["info: The circuit breaker store has recovered"])
    #expect(store.commands.current.count > 50)
  }

  @Test func adoptsTheSharedStateAfterRecovery() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    store.fail(.malformed)
    try await breaker.fail(times: 3)
    #expect(breaker.state == .open)
    store.fail(nil)
    time.advance(by: .seconds(1))
    #expect(try await !breaker.ticket().isProbe)
    #expect(breaker.state == .closed)
  }

  @Test func cancellationIsNotAnOutage() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    store.fail(.cancelled)
    #expect(try await !breaker.ticket().isProbe)
    #expect(logs.all.isEmpty)
  }

  @Test func cancelledTaskStillReports() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    try await breaker.fail(times: 3)
    time.advance(by: .seconds(60))
    let probe = try await breaker.ticket()
    await withTaskGroup(of: Void.self) { group in
      group.cancelAll()
      group.addTask {
        #expect(Task.isCancelled)
        await breaker.report(probe, .abandoned)
      }
    }
    #expect(try await breaker.ticket().isProbe)
  }

  @Test func renewsTheLeaseOfARunningProbe() async throws {
    let store = MemoryCircuitStore(time: time)
    var configuration = CircuitConfiguration()
    configuration.probeLease = .milliseconds(30)
    let breaker = CircuitBreaker(
      configuration, store: store, time: time, logger: logs.logger)
    try await breaker.fail(times: 3)
    time.advance(by: .seconds(60))
    let probe = try await breaker.ticket()
    try await breaker.withProbeLease(probe) {
      try await withDeadline(.seconds(60), "the probe is renewed twice") {
        _ = try await store.commands.first { $0.filter(\.isRenewal).count >= 2 ? true : nil }
      }
    }
    await breaker.report(probe, success)
    #expect(store.commands.current.last?.isRenewal == false)
  }

  @Test func doesNotRenewAnOrdinaryCall() async throws {
    let store = MemoryCircuitStore(time: time)
    let breaker = breaker(store)
    let ticket = try await breaker.ticket()
    #expect(await breaker.withProbeLease(ticket) { 5 } == 5)
    #expect(store.commands.current == [.admit])
  }
}

extension Circuit.Command {
  var isRenewal: Bool { if case .renew = self { true } else { false } }
}
