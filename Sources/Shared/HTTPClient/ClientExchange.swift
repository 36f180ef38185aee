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

    var outgoing = CircularBuffer<ByteBuffer>(initialCapacity: 2)
    /// Whether `outgoing` holds the entire rest of the request.
    var isOutgoingComplete = true
    var writer: UnsafeContinuation<Void, Never>?

    var head: HTTPResponseHead?
    var responseChunks = CircularBuffer<ByteBuffer>(initialCapacity: 2)
    var bufferedBytes = 0
    /// Whether the connection has stopped reading for backpressure.
    var isPaused = false
    var isEnded = false
    var failure: HTTPUpstreamError?
    var reader: UnsafeContinuation<Void, Never>?
    /// Takes the body in place of the suspended reader, until it returns `false`.
    var consumer: Consumer?
    var onFinish: (@Sendable () -> Void)?
    var isCancellationScheduled = false

    var isFinished: Bool { isEnded || failure != nil }

    mutating func takeWaiters() -> Waiters {
      Waiters(
        reader: reader.take(), writer: writer.take(), onFinish: isFinished ? onFinish.take() : nil)
    }

    mutating func dropRequest() {
      outgoing.removeAll(keepingCapacity: true)
      retainedBody = []
    }

    /// Returns the next part of the response body, and whether the connection must resume reading.
    ///
    /// - Parameter joining: Whether to return all buffered parts as one.
    mutating func take(limit: Int, joining: Bool) -> (ReadResult, Bool) {
      // Data received before a failure is still delivered, unless the caller cancelled.
      if let failure, failure.kind == .cancelled { return (.failure(failure), false) }
      if var part = responseChunks.popFirst() {
        while joining, let more = responseChunks.popFirst() { part.writeImmutableBuffer(more) }
        bufferedBytes -= part.readableBytes
        let resumes = isPaused && bufferedBytes <= limit / 2
        if resumes { isPaused = false }
        return (.part(part), resumes)
      }
      if let failure { return (.failure(failure), false) }
      return (isEnded ? .end : .pending, false)
    }
  }

  /// Unchecked, because it is set, called and released on the pool's event loop only.
  private struct Consumer: @unchecked Sendable {
    let consume: (ByteBuffer) -> Bool
  }

  private struct Waiters {
    let reader: UnsafeContinuation<Void, Never>?
    let writer: UnsafeContinuation<Void, Never>?
    let onFinish: (@Sendable () -> Void)?

    func resume() {
      onFinish?()
      reader?.resume()
      writer?.resume()
    }
  }

  private enum Role {
    case reader, writer
  }

  private enum ReadResult {
    case part(ByteBuffer)
    case end
    case failure(HTTPUpstreamError)
    case pending
  }

  /// The request without its headers and body. The body is released early, because a response may
  /// stream for hours.
  let request: HTTPUpstreamRequest
  let head: ByteBuffer
  private let pool: ConnectionPool
  /// The bytes buffered in each direction before backpressure applies.
  private let limit: Int
  private let state: Mutex<State>

  init(_ request: HTTPUpstreamRequest, pool: ConnectionPool, limit: Int) {
    head = request.serializedHead(host: pool.authority)
    var request = request
    request.headers = HTTPHeaders()
    var state = State()
    state.onFinish = request.onFinish
    switch request.body {
    case .none: break
    case .bytes(let buffers):
      state.outgoing.append(contentsOf: buffers)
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
    await wait(as: .writer) { state in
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
      state -> (Outgoing, UnsafeContinuation<Void, Never>?) in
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
      await wait(as: .reader) { $0.head != nil || $0.failure != nil }
    }
  }

  func next() async throws(HTTPUpstreamError) -> ByteBuffer? {
    while true {
      switch take(joining: false) {
      case .part(let part): return part
      case .end: return nil
      case .failure(let error): throw error
      case .pending: await waitForBody()
      }
    }
  }

  func read(while consume: (ByteBuffer) -> Bool) async throws(HTTPUpstreamError) -> Bool {
    while true {
      switch take(joining: true) {
      case .part(let part): guard consume(part) else { return true }
      case .end: return false
      case .failure(let error): throw error
      case .pending where !pool.eventLoop.inEventLoop: await waitForBody()
      case .pending: guard await lend(consume) else { return true }
      }
    }
  }

  /// Lets the connection call `consume` while the task is suspended. Both run on the same event
  /// loop, so the task cannot resume during a call.
  ///
  /// - Returns: `false` if `consume` did, and `true` if the task must continue to read.
  private func lend(
    _ consume: (ByteBuffer) -> Bool, isolation: isolated (any Actor)? = #isolation
  ) async -> Bool {
    await withoutActuallyEscaping(consume) { consume in
      // Capturing the isolation tells the compiler that `consume` stays with its caller.
      _ = isolation
      let consumer = Consumer(consume: consume)
      state.withLock { $0.consumer = consumer }
      await wait(as: .reader) { $0.consumer == nil || $0.isFinished || !$0.responseChunks.isEmpty }
      return state.withLock { $0.consumer.take() != nil }
    }
  }

  func unread(_ bytes: ByteBuffer) {
    state.withLock { state in
      state.responseChunks.prepend(bytes)
      state.bufferedBytes += bytes.readableBytes
    }
  }

  private func take(joining: Bool) -> ReadResult {
    let (result, resumes) = state.withLock { $0.take(limit: limit, joining: joining) }
    if resumes { withConnection { $0.resumeReading(for: self) } }
    return result
  }

  private func waitForBody() async {
    await wait(as: .reader) { !$0.responseChunks.isEmpty || $0.isFinished }
  }

  // MARK: Receiving: the connection

  func receive(_ head: HTTPResponseHead) {
    state.withLock { state in
      state.head = head
      state.dropRequest()
      return state.takeWaiters()
    }.resume()
  }

  /// - Returns: Whether the buffer has space left. If not, `resumeReading` is called when it has.
  func receive(_ part: ByteBuffer) -> Bool {
    let (reader, hasCapacity) = state.withLock { state in
      guard !state.isFinished else { return (nil as UnsafeContinuation<Void, Never>?, true) }
      state.responseChunks.append(part)
      state.bufferedBytes += part.readableBytes
      state.isPaused = state.bufferedBytes >= limit
      return (state.consumer == nil ? state.reader.take() : nil, !state.isPaused)
    }
    reader?.resume()
    return hasCapacity
  }

  /// Passes what one socket read has brought to the consumer, if there is one.
  func readComplete() {
    guard let consumer = state.withLock({ $0.consumer }),
      case .part(let part) = take(joining: true), !consumer.consume(part)
    else { return }
    state.withLock { state in
      state.consumer = nil
      return state.reader.take()
    }?.resume()
  }

  func receiveEnd() {
    state.withLock { state in
      state.connection = nil
      if state.failure == nil { state.isEnded = true }
      return state.takeWaiters()
    }.resume()
  }

  // MARK: Ending, from either side

  /// Fails the exchange, unless it is already finished.
  func fail(_ error: HTTPUpstreamError) {
    state.withLock { state -> Waiters? in
      guard !state.isFinished else { return nil }
      state.failure = error
      state.dropRequest()
      return state.takeWaiters()
    }?.resume()
  }

  /// Fails the exchange and closes its connection.
  private func cancel() {
    fail(error(.cancelled, "was cancelled"))
    detachReader(.close)
  }

  private func taskWasCancelled() {
    guard let delay = request.cancellationDelay, state.withLock({ $0.wasSent }) else {
      return cancel()
    }
    if state.withLock({ exchange(&$0.isCancellationScheduled, with: true) }) { return }
    pool.eventLoop.scheduleTask(in: TimeAmount(delay)) { [self] in if !isFinished { cancel() } }
  }

  /// Discards the rest of the response.
  func abandon(_ policy: ClientConnection.DrainPolicy = .drainIfShort) {
    if !isFinished { fail(error(.cancelled, "was cancelled")) }
    state.withLock { $0.responseChunks.removeAll(keepingCapacity: true) }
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
  private func wait(as role: Role, until isReady: @Sendable (State) -> Bool) async {
    await withTaskCancellationHandler {
      await withUnsafeContinuation { continuation in
        let isReady = state.withLock { state in
          if isReady(state) { return true }
          switch role {
          case .reader: state.reader = continuation
          case .writer: state.writer = continuation
          }
          return false
        }
        if isReady { continuation.resume() }
      }
    } onCancel: {
      taskWasCancelled()
    }
  }
}
