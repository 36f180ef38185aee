import Core
import Glibc
package import Logging
package import ServiceLifecycle
import UnixSignals

/// Runs a process's services until a signal arrives or one of them ends.
///
/// Services start in order and stop in reverse order, one at a time. List dependencies such as the
/// trace exporter and clients first, and servers last.
///
/// - On SIGTERM or SIGINT, readiness fails at once, the services keep running for the lame duck
///   period, and then they shut down gracefully. A second signal ends the lame duck period.
/// - If a service ends, the graceful shutdown starts at once. ``run()`` rethrows its
///   ``ExitWithCode``, or throws a ``FatalError`` that names the failed service.
/// - A shutdown that exceeds the grace period is cancelled. If services are still running two
///   seconds later, the process exits with 1.
package struct ServiceRunner: Sendable {
  /// What happens when a service's `run()` returns.
  package enum WhenFinished: Sendable {
    /// The process exits successfully.
    case stop
    /// The other services continue.
    case keepRunning
    /// The process exits with a failure.
    case fail
  }

  /// A service and how to treat its end.
  package struct Entry: Sendable {
    let name: String
    let service: any Service
    let whenFinished: WhenFinished

    /// Creates an entry. `name` appears in messages and defaults to the service's description.
    package init(
      _ service: any Service, name: String? = nil, whenFinished: WhenFinished = .fail
    ) {
      self.service = service
      self.name = name ?? "\(service)"
      self.whenFinished = whenFinished
    }
  }

  private let entries: [Entry]
  private let readiness: Readiness
  private let lameDuck: Duration
  private let drain: @Sendable () async -> Void
  private let grace: Duration
  private let signals: [UnixSignal]
  private let logger: Logger
  private let abandon: @Sendable () -> Void

  /// How long services have to react to cancellation.
  private static let cancellationTimeout: Duration = .seconds(2)

  /// - Parameters:
  ///   - entries: The services, in start order.
  ///   - readiness: Made unready as soon as the shutdown begins.
  ///   - lameDuck: How long to keep serving after a signal, while load balancers remove this
  ///     endpoint.
  ///   - drain: Runs during the lame duck period, which lasts until it has returned. It must return on
  ///     cancellation.
  ///   - grace: The maximum duration of the graceful shutdown.
  ///   - handlesSignals: `false` in tests, which trigger the shutdown through the task.
  ///   - logger: Receives the progress of the shutdown.
  ///   - abandon: Exits the process without waiting for the services.
  package init(
    _ entries: [Entry], readiness: Readiness = Readiness(), lameDuck: Duration = .zero,
    drain: @escaping @Sendable () async -> Void = {}, grace: Duration = .seconds(20),
    handlesSignals: Bool = true, logger: Logger,
    abandon: @escaping @Sendable () -> Void = { _exit(1) }
  ) {
    self.entries = entries
    self.readiness = readiness
    self.lameDuck = lameDuck
    self.drain = drain
    self.grace = grace
    self.signals = handlesSignals ? [.sigterm, .sigint] : []
    self.logger = logger
    self.abandon = abandon
  }

  private enum Event: Sendable {
    /// A signal arrived, or the enclosing task is shutting down gracefully.
    case stop(String)
    case serviceEnded
  }

  /// Runs until all services have ended.
  ///
  /// - Throws: The first `ExitWithCode` or failure of a service. A failure is a `FatalError`.
  package func run() async throws {
    let outcome = ServiceOutcome()
    let (events, continuation) = AsyncStream.makeStream(of: Event.self)
    let group = ServiceGroup(
      configuration: configuration(outcome) { continuation.yield(.serviceEnded) })
    // Trap signals before any service starts, so that an early one is not lost.
    let caughtSignals = await UnixSignalsSequence(trapping: signals)
    await withGracefulShutdownHandler {
      await withTaskGroup(of: Void.self) { tasks in
        tasks.addTask {
          for await signal in caughtSignals { continuation.yield(.stop("\(signal)")) }
        }
        let (gracePeriodExpiry, cancelServices) = AsyncStream.makeStream(of: Void.self)
        tasks.addTask { await supervise(events, group, outcome) { cancelServices.finish() } }
        await withTaskGroup(of: Void.self) { running in
          // `SupervisedService` has already recorded any error.
          running.addTask { try? await group.run() }
          running.addTask { for await _ in gracePeriodExpiry {} }
          await running.next()
          running.cancelAll()
        }
        tasks.cancelAll()
      }
    } onGracefulShutdown: {
      continuation.yield(.stop("shutdown"))
    }
    readiness.stop()
    try outcome.get()
  }

  private func configuration(
    _ outcome: ServiceOutcome, onEnd: @escaping @Sendable () -> Void
  ) -> ServiceGroupConfiguration {
    let services = entries.map { entry in
      ServiceGroupConfiguration.ServiceConfiguration(
        service: SupervisedService(entry: entry, outcome: outcome, onEnd: onEnd),
        successTerminationBehavior: .ignore,
        failureTerminationBehavior: .gracefullyShutdownGroup,
        serviceName: entry.name)
    }
    var quiet = logger
    quiet.logLevel = .critical
    // No `maximumGracefulShutdownDuration`: that timer could end the services before `supervise` has
    // recorded the failure.
    return ServiceGroupConfiguration(services: services, logger: quiet)
  }

  /// Waits for a stop event, then drives the shutdown.
  private func supervise(
    _ events: AsyncStream<Event>, _ group: ServiceGroup, _ outcome: ServiceOutcome,
    cancelServices: () -> Void
  ) async {
    var iterator = events.makeAsyncIterator()
    guard let first = await iterator.next() else { return }
    readiness.stop()
    if case .stop(let reason) = first {
      logger.notice(
        "Stopping", metadata: ["reason": "\(reason)", "lameDuck": "\(lameDuck.text)"])
      await waitForLameDuck(orUntilNextOf: events)
    }
    await group.triggerGracefulShutdown()
    do {
      try await Task.sleep(for: grace)
      let error = FatalError(
        "the graceful shutdown took longer than \(grace.text)", code: .serviceFailed)
      outcome.record(.failed(service: "shutdown", error))
      logger.error(
        "Graceful shutdown timed out, cancelling services", metadata: ["grace": "\(grace.text)"])
      cancelServices()
      try await Task.sleep(for: Self.cancellationTimeout)
      logger.critical("Services did not stop after cancellation, exiting")
      abandon()
    } catch {
      // Cancelled because all services have ended.
    }
  }

  private func waitForLameDuck(orUntilNextOf events: AsyncStream<Event>) async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { for await _ in events { return } }
      group.addTask {
        let end = ContinuousClock.now + lameDuck
        await drain()
        try? await Task.sleep(until: end)
      }
      await group.next()
      group.cancelAll()
    }
  }
}
