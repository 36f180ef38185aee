import ServiceLifecycle

/// Runs one service and records how it ended.
///
/// `ServiceGroup` cancels everything if a service returns while others are shutting down, but
/// tolerates one that throws. A service that ends on its own therefore throws.
struct SupervisedService: Service {
  let part: ServiceRunner.Entry
  let outcome: ServiceOutcome

  /// Called when the service's end must stop the process.
  let ended: @Sendable () -> Void

  /// Thrown for a successful end.
  private struct Ended: Error {}

  func run() async throws {
    do {
      try await part.service.run()
    } catch let error as ExitWithCode {
      try end(.exit(error), throwing: error)
    } catch is CancellationError where isStopping {
      return
    } catch {
      try end(.failed(service: part.name, error), throwing: error)
    }
    if isStopping { return }
    switch part.whenFinished {
    case .stop: try end(.finished, throwing: Ended())
    case .keepRunning: try? await gracefulShutdown()
    case .fail:
      let error = FatalError("the service '\(part.name)' ended unexpectedly", code: .serviceFailed)
      try end(.failed(service: part.name, error), throwing: error)
    }
  }

  private var isStopping: Bool { Task.isShuttingDownGracefully || Task.isCancelled }

  private func end(_ ending: ServiceOutcome.Ending, throwing error: any Error) throws {
    outcome.record(ending)
    ended()
    throw error
  }
}
