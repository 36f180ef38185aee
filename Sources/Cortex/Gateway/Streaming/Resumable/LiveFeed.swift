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
  private static let mostBytes = 128 << 10

  enum Part: Sendable {
    /// Events as they are sent.
    case bytes([UInt8])
    /// The client is too slow: what follows the event with this id is in the buffer.
    case behind(after: String)
    /// The stream is over.
    case end
  }

  private enum End {
    case whole
    /// Before any event: the error is still the status of the answer.
    case failed(APIError)
  }

  private struct State {
    var bytes: [UInt8] = []
    /// The event that the last bytes belong to.
    var last: String?
    var isBehind = false
    /// What a client that is behind has not taken from the buffer.
    var lag = 0
    /// Holds what comes next in the buffer until that client reads there.
    var place: (any ReaderPlace)?
    var end: End?
    /// Nil while the client listens.
    var left: ContinuousClock.Instant?
    var isUnattended = false
    var waiter: CheckedContinuation<Void, Never>?
    /// The generation, while it waits for the client.
    var maker: CheckedContinuation<Void, Never>?

    /// Whether an event is the first one that a client has to read from the buffer: behind another one,
    /// so that there is a place to read on from.
    func isTooMuch(_ payload: Int) -> Bool {
      left == nil && !isBehind && last != nil && !bytes.isEmpty && bytes.count + payload > mostBytes
    }
  }

  private let state = Mutex(State())
  private let isForsaken = Observed(false)

  // MARK: The generation's side

  /// Comes before an event is in the buffer, which could give it up at once.
  ///
  /// - Parameter place: asked, if the client has to read on there from this event on, for its place.
  func prepare(_ payload: Int, _ place: () -> (any ReaderPlace)?) {
    state.withLock { state in
      guard state.isTooMuch(payload) else { return }
      state.isBehind = true
      state.place = place()
    }
  }

  /// Never waits.
  func offer(_ id: String, _ payload: [UInt8]) {
    let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
      guard state.left == nil else { return nil }
      if state.isTooMuch(payload.count) { state.isBehind = true }
      guard !state.isBehind else {
        state.lag += Self.cost(payload.count)
        return nil
      }
      ResumableEvent.append(id, payload, to: &state.bytes)
      state.last = id
      return state.waiter.take()
    }
    waiter?.resume()
  }

  /// For a client that listens now; nobody else gets it.
  func offer(comment: [UInt8]) {
    let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
      guard state.left == nil, !state.isBehind, state.bytes.count < Self.mostBytes else {
        return nil
      }
      state.bytes += comment
      return state.waiter.take()
    }
    waiter?.resume()
  }

  /// At least what the buffer counts for an event.
  static func cost(_ payload: Int) -> Int { payload + 256 }

  /// Waits while a client that listens lags behind by more than `most` bytes: it would lose events
  /// that the buffer gives up. One that takes nothing at all is disconnected by the server, in time.
  ///
  /// - Parameter most: asked anew whenever the client has taken something, and only if it lags.
  func untilRoom(_ most: @autoclosure () -> Int) async {
    while let lag, lag > most(), !Task.isCancelled { await untilTaken(from: lag) }
  }

  /// Nil for a client that keeps up or has left.
  private var lag: Int? { state.withLock { $0.left == nil && $0.lag > 0 ? $0.lag : nil } }

  private func untilTaken(from lag: Int) async {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isOver = state.withLock { state in
          guard state.lag == lag, state.left == nil, !Task.isCancelled else { return true }
          state.maker = continuation
          return false
        }
        if isOver { continuation.resume() }
      }
    } onCancel: {
      state.withLock { $0.maker.take() }?.resume()
    }
  }

  /// What a client that has left was not given any more, in bytes; zero from the second call on.
  func takeUndelivered() -> Int { state.withLock { exchange(&$0.lag, with: 0) } }

  func finish() { end(.whole) }
  func fail(_ error: APIError) { end(.failed(error)) }

  private func end(_ end: End) {
    let waiter = state.withLock { state in
      state.end = state.end ?? end
      return state.waiter.take()
    }
    waiter?.resume()
  }

  /// For how long nobody has been listening; nil: somebody is.
  var timeWithoutListener: Duration? { state.withLock { $0.left.map { .now - $0 } } }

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
            state.waiter = continuation
            return false
          }
          if isReady { continuation.resume() }
        }
      } onCancel: {
        state.withLock { $0.waiter.take() }?.resume()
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
      if state.isBehind, let last = state.last { return (.behind(after: last), nil) }
      switch state.end {
      case nil: return (nil, nil)
      case .whole: return (.end, nil)
      case .failed(let error): return (nil, error)
      }
    }
    if let failure { throw failure }
    return part
  }

  /// The client has taken an event from the buffer.
  func took(_ payload: Int) {
    let maker = state.withLock { state in
      state.lag -= Self.cost(payload)
      // Whoever reads there has a place of their own.
      state.place = nil
      return state.maker.take()
    }
    maker?.resume()
  }

  /// The client listens no more.
  ///
  /// - Parameter mayGoOn: asked, if the generation is not over, whether it is to go on by itself.
  /// - Returns: false: it ends now.
  @discardableResult
  func leave(mayGoOn: () -> Bool) -> Bool {
    let (goesOn, maker) = state.withLock { state in
      state.left = .now
      state.lag += state.bytes.count
      state.bytes = []
      state.place = nil
      let maker = state.maker.take()
      guard state.end == nil else { return (true, maker) }
      state.isUnattended = mayGoOn()
      return (state.isUnattended, maker)
    }
    maker?.resume()
    if !goesOn { isForsaken.update { $0 = true } }
    return goesOn
  }

  /// Returns when nobody wants the rest, or the task is cancelled.
  func untilForsaken() async { _ = try? await isForsaken.first { $0 ? true : nil } }

  /// Whether the generation went on without its client.
  var wasUnattended: Bool { state.withLock { $0.isUnattended } }
}
