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

  /// The part of the grace period that is reserved for work after the last response.
  private var cleanupTime: Duration { min(.seconds(3), gracePeriod / 3) }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await server.run() }
      group.addTask {
        try await gracefulShutdown()
        try await Task.sleep(for: gracePeriod - cleanupTime)
        logger.notice("Aborting responses that did not finish within the grace period")
        providers.abort()
        try await Task.sleep(for: cleanupTime / 3)
        logger.warning("Closing connections that are still open")
      }
      defer { group.cancelAll() }
      _ = try await group.next()
    }
  }
}
