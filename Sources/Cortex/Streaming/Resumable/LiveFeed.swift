import Core
import LLMProtocols

/// Coordinates a *generation* (the task that produces a streamed response) with the task of the
/// original client's request.
///
/// The generation writes to the client's connection, and the request's task waits for it to end. If
/// the client falls behind, that task waits for the connection instead, which has a timeout.
final class LiveFeed: Sendable {
  /// What the request's task has to handle.
  enum Status: Sendable, Hashable {
    case complete
    /// The generation waits for the connection to become writable.
    case behind
    /// The generation failed before its first event, or was cancelled.
    case failed(APIError)
  }

  private struct State {
    /// How the generation has ended.
    var outcome: Status?
    var isBehind = false
    var disconnectedAt: ContinuousClock.Instant?
    var isUnattended = false
  }

  private let state = Observed(State())
  private let mayContinue: @Sendable () -> Bool

  /// - Parameter mayContinue: Decides whether an unfinished generation may continue without its
  ///   original connection. It is not called again once it has returned `true`.
  init(mayContinue: @escaping @Sendable () -> Bool) { self.mayContinue = mayContinue }

  // MARK: The generation

  /// Waits until the client has caught up or disconnected, or `limit` has passed.
  ///
  /// - Throws: `CancellationError`.
  func waitForClient(within limit: Duration) async throws {
    state.update { $0.isBehind = true }
    _ = try? await withDeadline(.now + limit) { [state] in
      try await state.first { !$0.isBehind || $0.disconnectedAt != nil ? true : nil }
    }
    try Task.checkCancellation()
  }

  /// Gives up the original connection, if the generation may continue without it.
  ///
  /// - Returns: Whether the caller should close the connection.
  func replaceClient() -> Bool {
    state.update { state in
      guard state.disconnectedAt == nil, mayContinue() else { return false }
      state.disconnectedAt = .now
      state.isUnattended = true
      return true
    }
  }

  func finish() { state.update { $0.outcome = .complete } }
  func fail(_ error: APIError) { state.update { $0.outcome = .failed(error) } }

  /// Waits for the client to disconnect. Returns `false` if the generation ends first, or the task
  /// is cancelled.
  func waitForDisconnect() async -> Bool {
    let hasDisconnected = try? await state.first {
      $0.outcome != nil ? false : $0.disconnectedAt.map { _ in true }
    }
    return hasDisconnected ?? false
  }

  /// `nil` while the client is connected.
  var timeSinceDisconnect: Duration? { state.current.disconnectedAt.map { .now - $0 } }

  /// Whether the generation continued after its client disconnected.
  var wasUnattended: Bool { state.current.isUnattended }

  // MARK: The request

  /// Waits until the client is behind or the generation has ended.
  ///
  /// - Throws: `CancellationError`.
  func nextStatus() async throws -> Status {
    try await state.first { $0.outcome ?? ($0.isBehind ? .behind : nil) }
  }

  /// Reports that the connection is writable again.
  func catchUp() { state.update { $0.isBehind = false } }

  /// Reports that the client has disconnected.
  func disconnect() {
    state.update { state in
      guard state.disconnectedAt == nil else { return }
      state.disconnectedAt = .now
      state.isUnattended = state.outcome == nil && mayContinue()
    }
  }
}
