import NIOCore
import NIOHTTP1
import Synchronization

/// One request of the HTTP client and its response, shared between the calling task and the
/// connection. Bodies pass through it in parts: one `ByteBuffer` at a time.
///
/// The task may run on any thread, and the connection on its event loop. Shared state is behind a
/// lock, and continuations are resumed outside it.
final class ClientExchange: Sendable {
  private struct State {
    /// `nil` while the exchange waits for a connection, and after it has finished.
    var connection: NIOLoopBound<ClientConnection>?
    /// Whether a connection has started it, so that the server may have seen it.
    var wasSent = false
    /// Whether it has been retried because the server closed a reused connection.
    var wasRetried = false
    /// The request body, for as long as a retry is possible.
    var retainedBody: [ByteBuffer] = []

    var outgoing = CircularBuffer<ByteBuffer>()
    /// Whether `outgoing` holds the entire rest of the request.
    var isOutgoingComplete = true
    var writer: CheckedContinuation<Void, Never>?

    var head: HTTPResponseHead?
    var responseChunks = CircularBuffer<ByteBuffer>()
    var bufferedBytes = 0
    /// Whether the connection has stopped reading for backpressure.
    var isPaused = false
    var isEnded = false
    var failure: HTTPUpstreamError?
    var reader: CheckedContinuation<Void, Never>?

    var isFinished: Bool { isEnded || failure != nil }

    mutating func dropRequest() {
      outgoing = []
      retainedBody = []
    }

    /// Returns the next part of the response body, and whether the connection must resume reading.
    mutating func take(limit: Int) -> (ReadResult, Bool) {
      // Data received before a failure is still delivered, unless the caller cancelled.
      if let failure, failure.kind == .cancelled { return (.failure(failure), false) }
      if let part = responseChunks.popFirst() {
        bufferedBytes -= part.readableBytes
        let resumes = isPaused && bufferedBytes <= limit / 2
        if resumes { isPaused = false }
        return (.part(part), resumes)
      }
      if let failure { return (.failure(failure), false) }
      return (isEnded ? .end : .pending, false)
    }
  }

  private enum ReadResult {
    case part(ByteBuffer)
    case end
    case failure(HTTPUpstreamError)
    case pending
  }

  /// The request without its body, which is released early because a response may stream for hours.
  let request: HTTPUpstreamRequest
  let head: HTTPRequestHead
  private let pool: ConnectionPool
  /// The bytes buffered in each direction before backpressure applies.
  private let limit: Int
  private let state: Mutex<State>

  init(_ request: HTTPUpstreamRequest, pool: ConnectionPool, limit: Int) {
    head = request.head(for: pool.configuration.origin)
    var request = request
    var state = State()
    switch request.body {
    case .none: break
    case .bytes(let buffers):
      state.outgoing = CircularBuffer(buffers)
      state.retainedBody = buffers
      request.body = .none
    case .stream: state.isOutgoingComplete = false
    }
    self.request = request
    self.pool = pool
    self.limit = limit
    self.state = Mutex(state)
  }

  var isFinished: Bool { state.withLock { $0.isFinished } }

  func error(
    _ kind: HTTPUpstreamError.Kind, _ message: String, cause: (any Error)? = nil
  ) -> HTTPUpstreamError {
    HTTPUpstreamError(
      kind, pool.configuration.origin, "\(request.method) \(message)",
      mayHaveBeenProcessed: state.withLock { $0.wasSent }, cause: cause)
  }

  // MARK: Sending: the task

  /// Streams the request body with backpressure, until it ends or the response begins.
  func send(from source: (any HTTPBodySource)?) async throws(HTTPUpstreamError) {
    var remainingBytes: Int? = if case .stream(let length) = request.body { length } else { 0 }
    while await waitForCapacity() {
      let part: ByteBuffer?
      do {
        part = try await source?.next()
      } catch {
        throw bodyFailure("cannot be sent: its body source failed", cause: error)
      }
      if let expected = remainingBytes {
        remainingBytes = expected - (part?.readableBytes ?? 0)
        if expected < part?.readableBytes ?? 0 || (part == nil && expected > 0) {
          throw bodyFailure("cannot be sent: its body does not have the declared length")
        }
      }
      guard let part else { return enqueueOutgoing(nil) }
      if part.readableBytes > 0 { enqueueOutgoing(part) }
    }
    // The loop also ends on failure, which must not be mistaken for an early response.
    if let failure = state.withLock({ $0.failure }) { throw failure }
  }

  private func bodyFailure(_ message: String, cause: (any Error)? = nil) -> HTTPUpstreamError {
    // Closing in the middle of the body keeps the server from accepting a partial request.
    cancel()
    return HTTPUpstreamError(
      .sourceFailed, pool.configuration.origin, "\(request.method) \(message)",
      mayHaveBeenProcessed: false, cause: cause)
  }

  /// Waits for buffer space. Returns `false` if no more of the body is needed.
  private func waitForCapacity() async -> Bool {
    let limit = limit
    await wait(with: \.writer) { state in
      state.isFinished || state.head != nil
        || state.outgoing.reduce(0) { $0 + $1.readableBytes } < limit
    }
    return state.withLock { !$0.isFinished && $0.head == nil }
  }

  private func enqueueOutgoing(_ part: ByteBuffer?) {
    state.withLock { state in
      if let part { state.outgoing.append(part) } else { state.isOutgoingComplete = true }
    }
    withConnection { $0.sendMore() }
  }

  // MARK: Sending: the connection

  enum Outgoing {
    case part(ByteBuffer)
    case pending
    case end
  }

  /// Assigns a connection. Returns `false` if the exchange is already finished.
  ///
  /// - Parameter isNew: Whether the connection is new, in which case there will be no retry.
  func attach(to connection: NIOLoopBound<ClientConnection>, isNew: Bool) -> Bool {
    state.withLock { state in
      guard !state.isFinished else { return false }
      state.connection = connection
      state.wasSent = true
      if isNew { state.retainedBody = [] }
      return true
    }
  }

  /// Detaches from a connection that closed before any response, and prepares a retry.
  ///
  /// - Parameters:
  ///   - wasUndelivered: Whether the server cannot have received the whole request.
  ///   - wasStale: Whether the server may already have been closing the connection.
  /// - Returns: Whether the request should be retried.
  func detach(wasUndelivered: Bool, wasStale: Bool) -> Bool {
    state.withLock { state in
      state.connection = nil
      guard !state.wasRetried, !state.isFinished, state.head == nil else { return false }
      if wasUndelivered { state.wasSent = false }
      if case .stream = request.body { return false }
      guard wasStale, wasUndelivered || request.isIdempotent else { return false }
      state.wasRetried = true
      state.outgoing = CircularBuffer(state.retainedBody)
      state.retainedBody = []
      return true
    }
  }

  func takeOutgoing(upTo count: Int) -> Outgoing {
    let (outgoing, writer) = state.withLock {
      state -> (Outgoing, CheckedContinuation<Void, Never>?) in
      guard var part = state.outgoing.popFirst() else {
        return (state.isOutgoingComplete && state.failure == nil ? .end : .pending, nil)
      }
      if part.readableBytes > count, let piece = part.readSlice(length: count) {
        state.outgoing.prepend(part)
        part = piece
      }
      defer { state.writer = nil }
      return (.part(part), state.writer)
    }
    writer?.resume()
    return outgoing
  }

  // MARK: Receiving: the task

  func responseHead() async throws(HTTPUpstreamError) -> HTTPResponseHead {
    while true {
      let (head, failure) = state.withLock { ($0.head, $0.failure) }
      // A response that failed after its head is still returned; reading its body throws.
      if let failure, head == nil || failure.kind == .cancelled { throw failure }
      if let head { return head }
      await wait(with: \.reader) { $0.head != nil || $0.failure != nil }
    }
  }

  func next() async throws(HTTPUpstreamError) -> ByteBuffer? {
    while true {
      let (outcome, resumes) = state.withLock { $0.take(limit: limit) }
      if resumes { withConnection { $0.resumeReading(for: self) } }
      switch outcome {
      case .part(let part): return part
      case .end: return nil
      case .failure(let error): throw error
      case .pending: break
      }
      await wait(with: \.reader) { !$0.responseChunks.isEmpty || $0.isFinished }
    }
  }

  // MARK: Receiving: the connection

  func receive(_ head: HTTPResponseHead) {
    state.withLock { state in
      state.head = head
      state.dropRequest()
      defer { (state.reader, state.writer) = (nil, nil) }
      return [state.reader, state.writer]
    }.forEach { $0?.resume() }
  }

  /// - Returns: Whether the buffer has space left. If not, `resumeReading` is called when it has.
  func receive(_ part: ByteBuffer) -> Bool {
    let (reader, hasCapacity) = state.withLock { state in
      guard !state.isFinished else { return (nil as CheckedContinuation<Void, Never>?, true) }
      state.responseChunks.append(part)
      state.bufferedBytes += part.readableBytes
      state.isPaused = state.bufferedBytes >= limit
      defer { state.reader = nil }
      return (state.reader, !state.isPaused)
    }
    reader?.resume()
    return hasCapacity
  }

  func receiveEnd() {
    state.withLock { state in
      state.connection = nil
      if state.failure == nil { state.isEnded = true }
      defer { (state.reader, state.writer) = (nil, nil) }
      return [state.reader, state.writer]
    }.forEach { $0?.resume() }
  }

  // MARK: Ending, from either side

  /// Fails the exchange, unless it is already finished.
  func fail(_ error: HTTPUpstreamError) {
    let waiting = state.withLock { state -> [CheckedContinuation<Void, Never>?] in
      guard !state.isFinished else { return [] }
      state.failure = error
      state.dropRequest()
      defer { (state.reader, state.writer) = (nil, nil) }
      return [state.reader, state.writer]
    }
    for continuation in waiting { continuation?.resume() }
  }

  /// Fails the exchange and closes its connection.
  private func cancel() {
    fail(error(.cancelled, "was cancelled"))
    detachReader(.close)
  }

  /// Discards the rest of the response.
  func abandon(_ policy: ClientConnection.DrainPolicy = .drainIfShort) {
    fail(error(.cancelled, "was cancelled"))
    state.withLock { $0.responseChunks.removeAll() }
    detachReader(policy)
  }

  private func detachReader(_ policy: ClientConnection.DrainPolicy) {
    withConnection { $0.detachReader(self, policy) }
  }

  /// Runs `work` on the connection's event loop, synchronously if possible. Does nothing without a
  /// connection.
  private func withConnection(_ work: @escaping @Sendable (ClientConnection) -> Void) {
    guard let connection = state.withLock({ $0.connection }) else { return }
    let eventLoop = pool.eventLoop
    if eventLoop.inEventLoop {
      work(connection.value)
    } else {
      eventLoop.execute { work(connection.value) }
    }
  }

  /// Suspends unless `isReady`, which runs under the lock. Task cancellation fails the exchange.
  private func wait(
    with continuationPath: sending WritableKeyPath<State, CheckedContinuation<Void, Never>?>,
    until isReady: @Sendable (State) -> Bool
  ) async {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isReady = state.withLock { state in
          if isReady(state) { return true }
          state[keyPath: continuationPath] = continuation
          return false
        }
        if isReady { continuation.resume() }
      }
    } onCancel: {
      cancel()
    }
  }
}
