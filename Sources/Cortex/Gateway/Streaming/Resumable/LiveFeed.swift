import Core
import LLMProtocols
import ResumableStreams
import Synchronization

/// Passes events from a *generation* (the task that produces a streamed response) directly to the
/// original client. A client that falls behind or reconnects reads from the stream buffer instead,
/// which stores the recent events in memory or Redis.
///
/// There is one producer task and one consumer task.
final class LiveFeed: Sendable {
  /// A client with more bytes pending switches to the buffer.
  private static let maximumBytes = 128 << 10

  enum Delivery: Sendable {
    /// Encoded events, ready to send.
    case bytes([UInt8])
    /// The client is too slow and must read the events after this ID from the buffer.
    case behind(after: String)
    case end
  }

  private enum End {
    case complete
    /// The generation failed before its first event.
    case failed(APIError)
  }

  private struct State {
    var bytes: [UInt8] = []
    /// The ID of the last event added to `bytes`.
    var lastID: String?
    var isBehind = false
    /// The buffered size of the events that a slow client has yet to replay.
    var lag = 0
    /// Keeps the buffer from evicting events until the slow client starts reading there.
    var pin: (any ReaderPin)?
    var end: End?
    var disconnectedAt: ContinuousClock.Instant?
    var isUnattended = false
    var consumer: CheckedContinuation<Void, Never>?
    var producer: CheckedContinuation<Void, Never>?

    /// Whether the client must switch to the buffer at this event. The first event never overflows,
    /// because replay needs an earlier ID to start after.
    func overflows(_ byteCount: Int) -> Bool {
      disconnectedAt == nil && !isBehind && lastID != nil && !bytes.isEmpty
        && bytes.count + byteCount > maximumBytes
    }
  }

  private let state = Mutex(State())
  private let isAbandoned = Observed(false)

  // MARK: Producer

  /// Call before appending an event to the buffer, which could evict it at once.
  ///
  /// - Parameter makePin: Called if the client must switch to the buffer at this event.
  func willAppend(_ byteCount: Int, _ makePin: () -> (any ReaderPin)?) {
    state.withLock { state in
      guard state.overflows(byteCount) else { return }
      state.isBehind = true
      state.pin = makePin()
    }
  }

  /// Queues an event for the client, without waiting.
  func offer(_ id: String, _ payload: [UInt8]) {
    let consumer = state.withLock { state -> CheckedContinuation<Void, Never>? in
      guard state.disconnectedAt == nil else { return nil }
      if state.overflows(payload.count) { state.isBehind = true }
      guard !state.isBehind else {
        state.lag += Self.cost(payload.count)
        return nil
      }
      ResumableEvent.append(id, payload, to: &state.bytes)
      state.lastID = id
      return state.consumer.take()
    }
    consumer?.resume()
  }

  /// Queues a comment if the client is connected and keeps up, and drops it otherwise.
  func offer(comment: [UInt8]) {
    let consumer = state.withLock { state -> CheckedContinuation<Void, Never>? in
      guard state.disconnectedAt == nil, !state.isBehind, state.bytes.count < Self.maximumBytes
      else {
        return nil
      }
      state.bytes += comment
      return state.consumer.take()
    }
    consumer?.resume()
  }

  /// An upper bound on the bytes that the buffer counts for an event.
  static func cost(_ byteCount: Int) -> Int { byteCount + 256 }

  /// Waits while a connected client lags by more than `limit` bytes, so that the buffer does not
  /// evict its events. The server eventually disconnects a client that reads nothing.
  ///
  /// - Parameter limit: Evaluated only while the client lags, and again after each read.
  func waitForReader(_ limit: @autoclosure () -> Int) async {
    while let lag, lag > limit(), !Task.isCancelled { await waitForProgress(from: lag) }
  }

  /// `nil` if the client keeps up or has disconnected.
  private var lag: Int? { state.withLock { $0.disconnectedAt == nil && $0.lag > 0 ? $0.lag : nil } }

  private func waitForProgress(from lag: Int) async {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isReady = state.withLock { state in
          guard state.lag == lag, state.disconnectedAt == nil, !Task.isCancelled else {
            return true
          }
          state.producer = continuation
          return false
        }
        if isReady { continuation.resume() }
      }
    } onCancel: {
      state.withLock { $0.producer.take() }?.resume()
    }
  }

  /// Returns the bytes that a disconnected client did not receive, and resets the count.
  func takeUndeliveredBytes() -> Int { state.withLock { exchange(&$0.lag, with: 0) } }

  func finish() { end(.complete) }
  func fail(_ error: APIError) { end(.failed(error)) }

  private func end(_ end: End) {
    let consumer = state.withLock { state in
      state.end = state.end ?? end
      return state.consumer.take()
    }
    consumer?.resume()
  }

  /// `nil` while the client is connected.
  var timeSinceDisconnect: Duration? { state.withLock { $0.disconnectedAt.map { .now - $0 } } }

  // MARK: Consumer

  /// Waits for the next part.
  ///
  /// - Throws: `CancellationError`, or `APIError` if the generation failed before its first event.
  func next() async throws -> Delivery {
    while true {
      if let delivery = try take() { return delivery }
      try Task.checkCancellation()
      await withTaskCancellationHandler {
        await withCheckedContinuation { continuation in
          let isReady = state.withLock { state in
            guard state.bytes.isEmpty, state.end == nil, !Task.isCancelled else { return true }
            state.consumer = continuation
            return false
          }
          if isReady { continuation.resume() }
        }
      } onCancel: {
        state.withLock { $0.consumer.take() }?.resume()
      }
    }
  }

  private func take() throws(APIError) -> Delivery? {
    try state.withLock { state throws(APIError) -> Delivery? in
      if !state.bytes.isEmpty { return .bytes(exchange(&state.bytes, with: [])) }
      if state.isBehind, let lastID = state.lastID { return .behind(after: lastID) }
      if case .failed(let error) = state.end { throw error }
      return state.end == nil ? nil : .end
    }
  }

  /// Reports that the client has read an event from the buffer.
  func didReplay(byteCount: Int) {
    let producer = state.withLock { state in
      state.lag -= Self.cost(byteCount)
      // The reader now holds its own position in the buffer.
      state.pin = nil
      return state.producer.take()
    }
    producer?.resume()
  }

  /// Reports that the client has disconnected.
  ///
  /// - Parameter mayContinue: Decides whether an unfinished generation continues without a client.
  /// - Returns: `false` if the generation is abandoned.
  @discardableResult
  func disconnect(mayContinue: () -> Bool) -> Bool {
    let (continues, producer) = state.withLock { state in
      state.disconnectedAt = .now
      state.lag += state.bytes.count
      state.bytes = []
      state.pin = nil
      let producer = state.producer.take()
      guard state.end == nil else { return (true, producer) }
      state.isUnattended = mayContinue()
      return (state.isUnattended, producer)
    }
    producer?.resume()
    if !continues { isAbandoned.update { $0 = true } }
    return continues
  }

  /// Returns when the generation is abandoned or the task is cancelled.
  func waitUntilAbandoned() async { _ = try? await isAbandoned.first { $0 ? true : nil } }

  /// Whether the generation continued after its client disconnected.
  var wasUnattended: Bool { state.withLock { $0.isUnattended } }
}
