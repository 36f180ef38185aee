import NIOCore
import NIOHTTP1
import Synchronization

/// One request and its answer, between the task that asks and the connection that carries it.
///
/// The task may run anywhere; the connection lives on its event loop. What both touch is under a
/// short lock, and whoever waits is woken after it.
final class ClientExchange: Sendable {
  private struct State {
    /// The connection that carries it; nil while it waits for one, and when it is over.
    var connection: NIOLoopBound<ClientConnection>?
    /// Whether a connection had it, so that the server may have seen it.
    var wasSent = false
    /// Whether it met a connection that was closing, and was sent again.
    var wasRestarted = false
    /// The body, as long as it may have to be sent again.
    var retainedBody: [ByteBuffer] = []

    var outgoing = CircularBuffer<ByteBuffer>()
    /// Whether `outgoing` holds all the rest of the request.
    var isOutgoingComplete = true
    var writer: CheckedContinuation<Void, Never>?

    var head: HTTPResponseHead?
    var parts = CircularBuffer<ByteBuffer>()
    var bufferedBytes = 0
    /// Whether the connection has stopped reading until there is room.
    var isPaused = false
    var isEnded = false
    var failure: HTTPUpstreamError?
    var reader: CheckedContinuation<Void, Never>?

    var isFinished: Bool { isEnded || failure != nil }

    /// Nothing of it is sent any more.
    mutating func dropRequest() {
      outgoing = []
      retainedBody = []
    }

  /// The next of the body, and whether the connection has to be told to read on.
  mutating func take(limit: Int) -> (ReadResult, Bool) {
    // What came before a failure is still good, but not what came before the caller gave up.
    if let failure, failure.kind == .cancelled { return (.failure(failure), false) }
    if let part = parts.popFirst() {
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

  /// Without its body, which is let go as soon as it was sent for good: answers may take hours.
  let request: HTTPUpstreamRequest
  let head: HTTPRequestHead
  private let pool: ConnectionPool
  /// Bytes of a body that wait on this side before the other is stopped, each way.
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
      mayHaveRun: state.withLock { $0.wasSent }, cause: cause)
  }

  // MARK: Sending: the task

  /// Hands on what the source gives, as fast as the connection takes it, until it ends or the answer
  /// comes.
  func send(from source: (any HTTPUpstreamSource)?) async throws(HTTPUpstreamError) {
    var missing: Int? = if case .stream(let length) = request.body { length } else { 0 }
    while await waitForCapacity() {
      let part: ByteBuffer?
      do {
        part = try await source?.next()
      } catch {
        throw bodyFailure("cannot be sent: its body broke off", cause: error)
      }
      if let known = missing {
        missing = known - (part?.readableBytes ?? 0)
        if known < part?.readableBytes ?? 0 || (part == nil && known > 0) {
          throw bodyFailure("cannot be sent: its body has another length than it should")
        }
      }
      guard let part else { return offerOutgoing(nil) }
      if part.readableBytes > 0 { offerOutgoing(part) }
    }
    // Without this a failure would look like an answer.
    if let failure = state.withLock({ $0.failure }) { throw failure }
  }

  private func bodyFailure(_ message: String, cause: (any Error)? = nil) -> HTTPUpstreamError {
    // The connection closes before the body is whole, which no server takes for a request.
    cancel()
    return HTTPUpstreamError(
      .sourceFailed, pool.configuration.origin, "\(request.method) \(message)",
      mayHaveRun: false, cause: cause)
  }

  /// Waits for room. False once nothing more is wanted.
  private func waitForCapacity() async -> Bool {
    private let limit = limit
    await wait(with: \.writer) { state in
      state.isFinished || state.head != nil
        || state.outgoing.reduce(0) { $0 + $1.readableBytes } < limit
    }
    return state.withLock { !$0.isFinished && $0.head == nil }
  }

  private func offerOutgoing(_ part: ByteBuffer?) {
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

  /// Lets a connection carry it. False if it is over.
  ///
  /// - Parameter isNew: whether it is the connection's first: it is sent for good then.
  func attach(to connection: NIOLoopBound<ClientConnection>, isNew: Bool) -> Bool {
    state.withLock { state in
      guard !state.isFinished else { return false }
      state.connection = connection
      state.wasSent = true
      if isNew { state.retainedBody = [] }
      return true
    }
  }

  /// Takes it off a connection that ended before any answer, to be sent once more.
  ///
  /// - Parameters:
  ///   - wasUnread: the server cannot have had all of it.
  ///   - wasStale: the connection may have been closing already.
  /// - Returns: false if it must not be sent again, or is over.
  func detach(wasUnread: Bool, wasStale: Bool) -> Bool {
    state.withLock { state in
      state.connection = nil
      guard !state.wasRestarted, !state.isFinished, state.head == nil else { return false }
      if wasUnread { state.wasSent = false }
      if case .stream = request.body { return false }
      guard wasStale, wasUnread || request.isRepeatable else { return false }
      state.wasRestarted = true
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
      let known = state.withLock { ($0.head, $0.failure) }
      // An answer that broke off has begun all the same: its body says how far it came.
      if let failure = known.1, known.0 == nil || failure.kind == .cancelled { throw failure }
      if let head = known.0 { return head }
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
      await wait(with: \.reader) { !$0.parts.isEmpty || $0.isFinished }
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

  /// - Returns: whether there is room for more: if not, the connection is told when there is.
  func receive(_ part: ByteBuffer) -> Bool {
    let (reader, hasCapacity) = state.withLock { state in
      guard !state.isFinished else { return (nil as CheckedContinuation<Void, Never>?, true) }
      state.parts.append(part)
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

  /// Ends it, unless that has happened already.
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

  /// The task was cancelled: the connection closes, since nobody waits for its answer.
  private func cancel() {
    fail(error(.cancelled, "was given up"))
    detachReader(.close)
  }

  /// Nobody reads any further.
  func abandon(_ policy: ClientConnection.DrainPolicy = .drainIfShort) {
    fail(error(.cancelled, "was given up"))
    state.withLock { $0.parts.removeAll() }
    detachReader(policy)
  }

  private func detachReader(_ policy: ClientConnection.DrainPolicy) {
    withConnection { $0.detachReader(self, policy) }
  }

  /// Does something on the connection's event loop if there is a connection: at once if this is it.
  private func withConnection(_ work: @escaping @Sendable (ClientConnection) -> Void) {
    guard let connection = state.withLock({ $0.connection }) else { return }
    let eventLoop = pool.eventLoop
    if eventLoop.inEventLoop {
      work(connection.value)
    } else {
      eventLoop.execute { work(connection.value) }
    }
  }

  /// Waits until `isReady`, which looks at the state under the lock. Cancellation makes it fail.
  private func wait(
    with place: sending WritableKeyPath<State, CheckedContinuation<Void, Never>?>,
    until isReady: @Sendable (State) -> Bool
  ) async {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isReady = state.withLock { state in
          if isReady(state) { return true }
          state[keyPath: place] = continuation
          return false
        }
        if isReady { continuation.resume() }
      }
    } onCancel: {
      cancel()
    }
  }
}
