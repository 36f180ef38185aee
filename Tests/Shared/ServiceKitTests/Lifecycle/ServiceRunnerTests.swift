import Glibc
import Logging
import ServiceKit
import ServiceLifecycle
import Testing

@Suite(.timeLimit(.minutes(2))) struct ServiceRunnerTests {
  /// A scripted service that records its start and end.
  private struct ScriptedService: Service, CustomStringConvertible {
    let description: String
    let log: Collected<String>
    var body: @Sendable () async throws -> Void = { try? await gracefulShutdown() }

    func run() async throws {
      log.append("\(description) starts")
      defer { log.append("\(description) ends") }
      try await body()
    }
  }

  private struct Broken: Error {}

  private let log = Collected<String>()

  private func service(
    _ name: String, _ finish: ServiceRunner.WhenFinished = .fail,
    body: @escaping @Sendable () async throws -> Void = { try? await gracefulShutdown() }
  ) -> ServiceRunner.Entry {
    .init(ScriptedService(description: name, log: log, body: body), whenFinished: finish)
  }

  private func runner(
    _ services: [ServiceRunner.Entry], readiness: Readiness = Readiness(),
    lameDuck: Duration = .zero, grace: Duration = .seconds(3600),
    abandon: @escaping @Sendable () -> Void = { Issue.record("abandoned") }
  ) -> ServiceRunner {
    ServiceRunner(
      services, readiness: readiness, lameDuck: lameDuck, grace: grace,
      handlesSignals: false, logger: .silent, abandon: abandon)
  }

  @Test func servicesStopInReverse() async throws {
    let runner = runner([
      service("a"), service("b"), service("c", .stop) { [log] in _ = await log.first(3) },
    ])
    try await runner.run()
    #expect(log.all.filter { $0.hasSuffix("ends") } == ["c ends", "b ends", "a ends"])
  }

  @Test func anExitCodePassesThroughAfterAShutdown() async {
    let readiness = Readiness()
    let runner = runner(
      [service("a"), service("b") { throw ExitWithCode(42) }, service("c")], readiness: readiness)
    await #expect(throws: ExitWithCode(42)) { try await runner.run() }
    #expect(readiness.isStopping)
    #expect(log.all.filter { $0.hasSuffix("ends") }.count == 3)
  }

  @Test func aFailedServiceIsNamedInTheError() async {
    let runner = runner([service("a"), service("store") { throw Broken() }])
    let error = await #expect(throws: FatalError.self) { try await runner.run() }
    #expect(error?.code == .serviceFailed)
    #expect(error?.message == "the service 'store' failed: Broken()")
  }

  @Test func aFatalErrorKeepsItsMessage() async {
    let runner = runner([service("a") { throw FatalError("in words", code: .certificates) }])
    let error = await #expect(throws: FatalError.self) { try await runner.run() }
    #expect(error?.message == "in words" && error?.code == .certificates)
  }

  @Test func anUnexpectedEndIsAFailure() async {
    let runner = runner([service("a"), service("b") {}])
    let error = await #expect(throws: FatalError.self) { try await runner.run() }
    #expect(error?.message == "the service 'b' ended unexpectedly")
  }

  @Test func aServiceMayEndWhileOthersContinue() async throws {
    let runner = runner([
      service("a", .keepRunning) {},
      service("b", .stop) { [log] in while !log.all.contains("a ends") { await Task.yield() } },
    ])
    try await runner.run()
    #expect(log.all.contains("b ends"))
  }

  @Test func servicesMayEndOutOfOrderDuringShutdown() async throws {
    // `a` ends on its own while the later `c` is being stopped.
    let runner = runner([
      service("a", .stop) { [log] in while !log.all.contains("c stopping") { await Task.yield() } },
      service("b", .stop) { [log] in _ = await log.first(3) },
      service("c") { [log] in
        try? await gracefulShutdown()
        log.append("c stopping")
        while !log.all.contains("a ends") { await Task.yield() }
      },
    ])
    try await runner.run()
    #expect(log.all.filter { $0.hasSuffix("ends") }.count == 3)
  }

  @Test func aShutdownThatTakesTooLongIsCancelledAndFails() async {
    let runner = runner(
      [service("slow") { try await Task.sleep(for: .seconds(3600)) }, service("b", .stop) {}],
      grace: .milliseconds(50), abandon: {})
    let error = await #expect(throws: FatalError.self) { try await runner.run() }
    #expect(error?.message == "the graceful shutdown took longer than 50ms")
  }

  @Test func servicesThatIgnoreCancellationAreAbandoned() async {
    let abandoned = Collected<Void>()
    let runner = runner(
      [service("deaf") { _ = await abandoned.first(1) }, service("b", .stop) {}],
      grace: .milliseconds(10), abandon: { abandoned.append(()) })
    await #expect(throws: FatalError.self) { try await runner.run() }
  }

  @Test func cancellationEndsAllServices() async throws {
    let runner = runner([service("a"), service("b") { try await Task.sleep(for: .seconds(3600)) }])
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask { try await runner.run() }
      _ = await log.first(2)
      tasks.cancelAll()
      try await tasks.waitForAll()
    }
    #expect(log.all.filter { $0.hasSuffix("ends") }.count == 2)
  }
}

/// Signals are process-wide, so these tests run serially.
@Suite(.serialized, .timeLimit(.minutes(2))) struct ServiceRunnerSignalTests {
  private struct Waiting: Service {
    let started: Collected<Void>
    func run() async throws {
      started.append(())
      try? await gracefulShutdown()
    }
  }

  /// Runs with a lame duck period and sends signals.
  private func run(
    lameDuck: Duration, drain: @escaping @Sendable () async -> Void = {}, signals: [Int32],
    between: @Sendable (Readiness) async -> Void
  ) async throws {
    let started = Collected<Void>()
    let readiness = Readiness()
    let lines = Collected<[UInt8]>()
    let runner = ServiceRunner(
      [.init(Waiting(started: started))], readiness: readiness, lameDuck: lameDuck, drain: drain,
      grace: .seconds(3600), logger: lines.logger())
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask { try await runner.run() }
      _ = await started.first(1)
      for signal in signals {
        kill(getpid(), signal)
        _ = await lines.first(1)
        await between(readiness)
      }
      try await tasks.waitForAll()
    }
  }

  @Test func aSignalMakesTheProcessUnreadyAtOnceThenEndsIt() async throws {
    try await run(lameDuck: .milliseconds(50), signals: [SIGTERM]) { readiness in
      #expect(await readiness.health() == .unhealthy("shutting down"))
    }
  }

  @Test func aDrainOutlastsTheLameDuckTime() async throws {
    let outcomes = Collected<Bool>()
    try await run(
      lameDuck: .zero,
      drain: { outcomes.append((try? await Task.sleep(for: .milliseconds(50))) != nil) },
      signals: [SIGTERM]
    ) { _ in }
    #expect(outcomes.all == [true])
  }

  @Test func aSecondSignalCancelsTheDrain() async throws {
    try await run(
      lameDuck: .zero, drain: { try? await Task.sleep(for: .seconds(3600)) },
      signals: [SIGTERM, SIGINT]
    ) { _ in }
  }

  @Test func aSecondSignalSkipsTheRestOfTheLameDuckTime() async throws {
    try await run(lameDuck: .seconds(3600), signals: [SIGTERM, SIGINT]) { _ in }
  }
}
