import HTTPServer
import Logging
import Providers
import ServiceLifecycle

/// Runs the HTTP server, and drains it within the shutdown grace period.
///
/// Responses may finish normally until the last third of the grace period, or its last three
/// seconds if that is shorter. Then all provider requests are aborted, which sends clients an
/// error. Clients that do not read it are disconnected shortly after. The remaining time is for
/// charging token usage.
struct DrainingServer: Service {
  let server: HTTPServer
  let providers: ProviderSet
  let gracePeriod: Duration
  let logger: Logger

  private enum Event {
    case connectionsEnded
    case drainTimedOut
    case abortTimedOut
  }

  /// The part of the grace period that is reserved for work after the last response.
  private var cleanupTime: Duration { min(.seconds(3), gracePeriod / 3) }

  func run() async throws {
    try await withThrowingTaskGroup(of: Event.self) { group in
      group.addTask {
        try await server.run()
        return .connectionsEnded
      }
      group.addTask {
        try await gracefulShutdown()
        try await Task.sleep(for: gracePeriod - cleanupTime)
        return .drainTimedOut
      }
      defer { group.cancelAll() }
      while let event = try await group.next() {
        switch event {
        case .connectionsEnded: return
        case .drainTimedOut:
          logger.notice("Aborting responses that did not finish within the grace period")
          providers.abort()
          group.addTask {
            try await Task.sleep(for: cleanupTime / 3)
            return .abortTimedOut
          }
        case .abortTimedOut:
          logger.warning("Closing connections that are still open")
          return
        }
      }
    }
  }
}
