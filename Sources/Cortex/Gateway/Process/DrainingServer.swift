import HTTPServer
import Logging
import ServiceLifecycle

/// The server, and the streams that go on without their clients: ended while there still is time to
/// say so and to count what they have cost.
///
/// After the beginning of a graceful shutdown answers may come to their end for two thirds of the
/// grace period, at least for all but its last three seconds. Then all requests to providers end:
/// who listens gets an error. Who does not take even that is cut off a moment later, so that the
/// rest of the time is left for those who come after: settlements, the buffer of streams, their
/// store.
struct DrainingServer: Service {
  let server: HTTPServer
  let generations: GenerationRunner
  let providers: ProviderPool
  /// Whether a stream can be read from another process, too.
  let streamsAreShared: Bool
  let gracePeriod: Duration
  let logger: Logger

  private enum Event {
    case connectionsEnded
    case generationsEnded
    case drainTimedOut
    case abortTimedOut
  }

  /// For everything that has to be done after the last answer.
  private var cleanupTime: Duration { min(.seconds(3), gracePeriod / 3) }

  func run() async throws {
    try await withThrowingTaskGroup(of: Event.self) { group in
      group.addTask {
        try await server.run()
        return .connectionsEnded
      }
      group.addTask {
        await generations.run()
        return .generationsEnded
      }
      group.addTask {
        try await gracefulShutdown()
        try await Task.sleep(for: gracePeriod - cleanupTime)
        return .drainTimedOut
      }
      defer { group.cancelAll() }
      while let event = try await group.next() {
        switch event {
        case .connectionsEnded:
          generations.finish()
          // Nobody can come back for what is left.
          if !streamsAreShared { providers.abort() }
        case .generationsEnded: return
        case .drainTimedOut:
          logger.notice("answers are ended that are not whole in time")
          providers.abort()
          group.addTask {
            try await Task.sleep(for: cleanupTime / 3)
            return .abortTimedOut
          }
        case .abortTimedOut:
          logger.warning("connections are cut off that do not end")
          return await closeConnections(&group)
        }
      }
    }
  }

  private func closeConnections(_ group: inout ThrowingTaskGroup<Event, any Error>) async {
    group.cancelAll()
    generations.finish()
    // What was cancelled may say so.
    while let result = await group.nextResult() { _ = result }
  }
}
