import Core
import LLMProtocols
import ResumableStreams
import Synchronization

/// What a generation hands to the client that has asked for it, as long as that is there and keeps
/// up; beside the buffer, which is for those who come back.
///
/// One task puts in, another takes out.
final class LiveFeed: Sendable {
  /// Beyond it, a client reads on from the buffer.
  private static let maximumBytes = 128 << 10

  enum Part: Sendable {
    /// Events as they are sent.
    case bytes([UInt8])
    /// The client is too slow: what follows the event with this id is in the buffer.
    case behind(after: String)
    /// The stream is over.
    case end
  }

  private enum End {
    case complete
    /// Before any event: the error is still the status of the answer.
    case failed(APIError)
  }

  private struct State {
    var bytes: [UInt8] = []
    /// The event that the last bytes belong to.
    var lastID: String?
    var isBehind = false
    /// What a client that is behind has not taken from the buffer.
    var lag = 0
    /// Holds what comes next in the buffer until that client reads there.
    var pin: (any ReaderPlace)?
    var end: End?
    /// Nil while the client listens.
    var disconnectedAt: ContinuousClock.Instant?
    var isUnattended = false
    var consumer: CheckedContinuation<Void, Never>?
    /// The generation, while it waits for the client.
    var producer: CheckedContinuation<Void, Never>?

    /// Whether an event is the first one that a client has to read from the buffer: behind another one,
    /// so that there is a place to read on from.
    func overflows(_ byteCount: Int) -> Bool {
      disconnectedAt == nil && !isBehind && lastID != nil && !bytes.isEmpty
        && bytes.count + byteCount > maximumBytes
    }
  }

  private let state = Mutex(State())
  private let isAbandoned = Observed(false)

  // MARK: The generation's side

  /// Comes before an event is in the buffer, which could give it up at once.
  ///
  /// - Parameter place: asked, if the client has to read on there from this event on, for its place.
  func willAppend(_ byteCount: Int, _ makePin: () -> (any ReaderPlace)?) {
    state.withLock { state in
      guard state.overflows(byteCount) else { return }
      state.isBehind = true
      state.pin = makePin()
    }
  }

  /// Never waits.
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

  /// For a client that listens now; nobody else gets it.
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

  /// At least what the buffer counts for an event.
  static func cost(_ byteCount: Int) -> Int { byteCount + 256 }

  /// Waits while a client that listens lags behind by more than `limit` bytes: it would lose events
  /// that the buffer gives up. One that takes nothing at all is disconnected by the server, in time.
  ///
  /// - Parameter most: asked anew whenever the client has taken something, and only if it lags.
  func waitForReader(_ limit: @autoclosure () -> Int) async {
    while let lag, lag > limit(), !Task.isCancelled { await waitForProgress(from: lag) }
  }

  /// Nil for a client that keeps up or has left.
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

  /// What a client that has left was not given any more, in bytes; zero from the second call on.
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

  /// For how long nobody has been listening; nil: somebody is.
  var timeSinceDisconnect: Duration? { state.withLock { $0.disconnectedAt.map { .now - $0 } } }

  // MARK: The client's side

  /// What comes next, waiting for it.
  ///
  /// - Throws: `CancellationError`; `APIError` if the generation failed before any event.
  func next() async throws -> Part {
    while true {
      if let part = try take() { return part }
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

  private func take() throws -> Part? {
    let (part, failure) = state.withLock { state -> (Part?, APIError?) in
      if !state.bytes.isEmpty {
        var bytes: [UInt8] = []
        swap(&bytes, &state.bytes)
        return (.bytes(bytes), nil)
      }
      if state.isBehind, let lastID = state.lastID { return (.behind(after: lastID), nil) }
      switch state.end {
      case nil: return (nil, nil)
      case .complete: return (.end, nil)
      case .failed(let error): return (nil, error)
      }
    }
    if let failure { throw failure }
    return part
  }

  /// The client has taken an event from the buffer.
  func didReplay(byteCount: Int) {
    let producer = state.withLock { state in
      state.lag -= Self.cost(byteCount)
      // Whoever reads there has a place of their own.
      state.pin = nil
      return state.producer.take()
    }
    producer?.resume()
  }

  /// The client listens no more.
  ///
  /// - Parameter mayGoOn: asked, if the generation is not over, whether it is to go on by itself.
  /// - Returns: false: it ends now.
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

  /// Returns when nobody wants the rest, or the task is cancelled.
  func waitUntilAbandoned() async { _ = try? await isAbandoned.first { $0 ? true : nil } }

  /// Whether the generation went on without its client.
  var wasUnattended: Bool { state.withLock { $0.isUnattended } }
}
