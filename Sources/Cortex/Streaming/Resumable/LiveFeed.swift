import Core
import LLMProtocols
import ResumableStreams

/// Coordinates a *generation* (the task that produces a streamed response) with the task of the
/// original client's request.
///
/// While the client keeps up, the generation writes to its connection, and the request's task only
/// waits. A client that falls behind is served by that task from the stream buffer, which stores
/// the recent events in memory or Redis.
final class LiveFeed: Sendable {
  /// Why the generation has stopped writing to the connection.
  enum Outcome: Sendable, Hashable {
    case complete
    /// The client is too slow and must read the events after this ID from the buffer.
    case behind(after: String)
    /// The generation failed before its first event, or was cancelled.
    case failed(APIError)
  }

  private struct State {
    var outcome: Outcome?
    var hasEnded = false
    /// The buffered size of the events that a slow client has yet to replay.
    var lag = 0
    /// Keeps the buffer from evicting events until the slow client starts reading there.
    var pin: (any ReaderPin)?
    var disconnectedAt: ContinuousClock.Instant?
    var isUnattended = false
  }

  private let state = Observed(State())

  /// An upper bound on the bytes that the buffer counts for an event.
  static func cost(_ byteCount: Int) -> Int { byteCount + 256 }

  // MARK: The generation

  /// Switches the client to the buffer. Call it before appending the event after `id`, which the
  /// buffer could otherwise evict at once.
  func fallBehind(after id: String, pin: (any ReaderPin)?) {
    state.update { state in
      guard state.disconnectedAt == nil else { return }
      state.outcome = .behind(after: id)
      state.pin = pin
    }
  }

  /// Counts bytes that the client has yet to receive.
  func addLag(_ bytes: Int) { state.update { $0.lag += bytes } }

  /// Waits while a connected client lags by more than `limit` bytes, so that the buffer does not
  /// evict its events. The server eventually disconnects a client that reads nothing.
  ///
  /// - Parameter limit: Evaluated only while the client lags, and again after each read.
  func waitForReader(_ limit: @autoclosure () -> Int) async {
    while let lag, lag > limit(), !Task.isCancelled {
      _ = try? await state.first { $0.lag != lag || $0.disconnectedAt != nil ? true : nil }
    }
  }

  /// `nil` if the client keeps up or has disconnected.
  private var lag: Int? {
    let state = state.current
    return state.disconnectedAt == nil && state.lag > 0 ? state.lag : nil
  }

  /// Returns the bytes that a disconnected client did not receive, and resets the count.
  func takeUndeliveredBytes() -> Int { state.update { exchange(&$0.lag, with: 0) } }

  func finish() { end(.complete) }
  func fail(_ error: APIError) { end(.failed(error)) }

  private func end(_ outcome: Outcome) {
    state.update { state in
      state.outcome = state.outcome ?? outcome
      state.hasEnded = true
    }
  }

  /// Waits for the client to disconnect. Returns `false` if the generation ends first, or the task
  /// is cancelled.
  func waitForDisconnect() async -> Bool {
    (try? await state.first { $0.hasEnded ? false : $0.disconnectedAt.map { _ in true } }) ?? false
  }

  /// `nil` while the client is connected.
  var timeSinceDisconnect: Duration? { state.current.disconnectedAt.map { .now - $0 } }

  /// Whether the generation continued after its client disconnected.
  var wasUnattended: Bool { state.current.isUnattended }

  // MARK: The request

  /// Waits while the generation writes to the connection.
  ///
  /// - Throws: `CancellationError`.
  func waitForOutcome() async throws -> Outcome { try await state.first { $0.outcome } }

  /// Reports that the client has read an event from the buffer.
  func didReplay(byteCount: Int) {
    state.update { state in
      state.lag -= Self.cost(byteCount)
      // The reader now holds its own position in the buffer.
      state.pin = nil
    }
  }

  /// Reports that the client has disconnected.
  ///
  /// - Parameter mayContinue: Decides whether an unfinished generation continues without a client.
  func disconnect(mayContinue: @Sendable () -> Bool) {
    state.update { state in
      state.disconnectedAt = .now
      state.pin = nil
      state.isUnattended = !state.hasEnded && mayContinue()
    }
  }
}
