import Redis
import Synchronization

/// Remembers whether one Redis server keeps every write through a restart.
///
/// A script can read the server's uptime, but not its `appendfsync`. So the client reads that once for each run of
/// the server that refuses a lock, and passes the `run_id` to the script if the server keeps its data.
final class RedisPersistence: Sendable {
  private struct State {
    var checked: (runID: String, isDurable: Bool)?
    var refusingRunID: String?
  }

  private let state = Mutex(State())

  /// The run of the server that is known to have `appendonly yes` and `appendfsync always`.
  var durableRunID: String? { state.withLock { $0.checked.flatMap { $1 ? $0 : nil } } }

  /// Whether the server has refused a lock in a run whose settings have not been read.
  private var needsCheck: Bool {
    state.withLock { $0.refusingRunID != nil && $0.refusingRunID != $0.checked?.runID }
  }

  /// Notes that the server has refused a lock, because it may have restarted lately.
  func didRefuse(in runID: String) { state.withLock { $0.refusingRunID = runID } }

  /// Reads the server's settings, if it has refused a lock in a run for which they are unknown.
  ///
  /// - Parameter timeout: The limit for each request.
  /// - Throws: If the server does not respond.
  func check(_ client: any RedisConnection, timeout: Duration) async throws(RedisError) {
    guard needsCheck else { return }
    let settings = try await RedisServerSettings(readFrom: client, timeout: timeout)
    state.withLock { $0 = State(checked: (settings.runID, settings.isDurable)) }
  }
}
