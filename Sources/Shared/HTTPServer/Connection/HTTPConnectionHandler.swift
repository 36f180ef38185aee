import Core
import NIOCore
import NIOHTTP1

/// Connects the request parser to the task that responds to a connection's requests.
///
/// `HTTPConnectionStateMachine` and `ConnectionTimeouts` decide; this handler performs the I/O and
/// suspends and resumes the task. Everything, including the task, runs on the channel's event loop.
final class HTTPConnectionHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  /// Filler that is written when a streaming response has been silent for `interval`.
  private struct Heartbeat {
    let bytes: ByteBuffer
    let interval: TimeAmount
    var lastWrite = NIODeadline.now()
    var timer: Scheduled<Void>?
  }

  let channel: any Channel
  /// The IP address of the client, which a Unix socket lacks.
  private(set) lazy var clientAddress = channel.remoteAddress?.ipAddress
  /// The connection's task while it runs. It is cancelled if the client disconnects mid-response.
  var task: UnsafeCurrentTask?
  /// The TLS handler's place in the pipeline; `nil` without TLS.
  var tlsContext: ChannelHandlerContext?
  private(set) var state: HTTPConnectionStateMachine
  /// The progress of the current request; `nil` without ``HTTPServerLimits/progressTimeout``.
  let progress: ProgressTracker?

  private let registry: ConnectionRegistry
  /// Tells the server whether this connection is idle or stalled, and so may be closed to make
  /// room.
  private let registryEntry: ConnectionRegistry.Entry
  /// Limits the size of the request line and headers, and records when they began.
  private let meter: HTTPHeadMeter
  /// Called for each error response that is sent without calling the request handler.
  private let onRefusal: @Sendable (HTTPResponseStatus) -> Void
  private let cancelsOnDisconnect: Bool
  private var context: ChannelHandlerContext?
  /// The client that has authenticated most recently.
  private var client: String?
  private var timeouts: ConnectionTimeouts
  private var timer: Scheduled<Void>?
  /// When the responder was cancelled for a lack of progress.
  private var cancellationTime: NIODeadline?
  private var heartbeat: Heartbeat?
  /// Whether a `read` was held back for backpressure.
  private var hasPendingRead = false
  /// Whether the previous response is still being flushed while the task waits for a request.
  private var isDraining = false
  /// Whether the task waits for the current response to be flushed.
  private var isAwaitingFlush = false
  private var requestWaiter: UnsafeContinuation<HTTPRequestHead?, Never>?
  private var bodyWaiter: UnsafeContinuation<ByteBuffer?, any Error>?
  private var writeWaiter: UnsafeContinuation<Void, any Error>?

  init(
    _ channel: any Channel, limits: HTTPServerLimits, registry: ConnectionRegistry,
    registryEntry: ConnectionRegistry.Entry, meter: HTTPHeadMeter,
    onRefusal: @escaping @Sendable (HTTPResponseStatus) -> Void
  ) {
    self.channel = channel
    self.registry = registry
    self.registryEntry = registryEntry
    self.meter = meter
    self.onRefusal = onRefusal
    cancelsOnDisconnect = limits.cancelsOnDisconnect
    state = HTTPConnectionStateMachine(limits: limits)
    progress = limits.progressTimeout.map { _ in ProgressTracker() }
    timeouts = ConnectionTimeouts(limits, now: .now())
  }

  // MARK: Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    scheduleTimeoutCheck(at: .now() + timeouts.checkInterval)
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    tearDown()
    self.context = nil
    tlsContext = nil
  }

  func channelInactive(context: ChannelHandlerContext) {
    tearDown()
    context.fireChannelInactive()
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    timeouts.recordRead(at: .now())
    let part = unwrapInboundIn(data)
    guard state.receive(part) else { return }
    switch part {
    case .head: meter.endHead()
    case .body: break
    case .end: meter.expectHead()
    }
    resumeReader()
  }

  func read(context: ChannelHandlerContext) {
    if state.wantsInput { context.read() } else { hasPendingRead = true }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    timeouts.recordWrite(at: .now())
    if context.channel.isWritable { writeWaiter.take()?.resume() }
    context.fireChannelWritabilityChanged()
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    switch event {
    case ChannelEvent.inputClosed:
      switch state.inputClosed() {
      case .close: close()
      case .resumeReader: resumeReader()
      }
    case is ChannelShouldQuiesceEvent:
      state.quiesce()
      resumeReader()
    case let eviction as ConnectionRegistry.Eviction:
      if let decline = eviction.decline, !registryEntry.isEvictable(headStart: meter.start) {
        decline()
      } else {
        closeSocket()
      }
    default: context.fireUserInboundEventTriggered(event)
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let error = error as? HTTPParserError {
      if state.isInputOpen { meter.stop() }
      state.parserFailed(error)
      resumeReader()
    } else if !(error is ByteToMessageDecoderError) || !meter.isStopped {
      closeSocket()
    }
  }

  private func tearDown() {
    state.channelClosed()
    timer.take()?.cancel()
    stopHeartbeat()
    if state.isResponding, cancelsOnDisconnect { task?.cancel() }
    requestWaiter.take()?.resume(returning: nil)
    bodyWaiter.take()?.resume(throwing: HTTPServerError.closed)
    writeWaiter.take()?.resume(throwing: HTTPServerError.closed)
  }

  // MARK: Reading requests

  /// Returns the next request, or `nil` if the connection is closed or closing.
  ///
  /// Inlined, its variables would stay on the task's stack for as long as a response is streamed.
  @inline(never)
  func nextRequest() async -> HTTPRequestHead? {
    let action = state.nextRequest(isReceivingHead: meter.start != nil)
    guard case .wait = action else { return perform(action) }
    resumeInput()
    return await withUnsafeContinuation {
      requestWaiter = $0
      markIdleOnceFlushed()
    }
  }

  func authenticate(client: String, tenant: String) throws(HTTPServerError) {
    if client == self.client { return }
    guard registry.authenticate(registryEntry, client: client, tenant: tenant) else {
      throw .closed
    }
    self.client = client
  }

  /// Returns the next chunk of the current request's body, or `nil` at its end.
  func nextBodyChunk(deadline: NIODeadline) async throws -> ByteBuffer? {
    if state.shouldSendContinue() {
      writeAndFlush(ByteBuffer(staticString: "HTTP/1.1 100 Continue\r\n\r\n"))
    }
    switch state.nextBodyChunk() {
    case .deliver(let chunk):
      resumeInput()
      return chunk
    case .fail(let error): throw error
    case .wait:
      let now = NIODeadline.now()
      timeouts.recordRead(at: now)
      timeouts.bodyDeadline = deadline
      if deadline < now + timeouts.checkInterval { scheduleTimeoutCheck(at: deadline) }
      registryEntry.markStalled(since: now)
      defer { registryEntry.clearStalled() }
      return try await withUnsafeThrowingContinuation { bodyWaiter = $0 }
    }
  }

  /// Resumes the task if it is waiting for input and the state machine now has a result for it.
  private func resumeReader() {
    if bodyWaiter != nil {
      switch state.nextBodyChunk() {
      case .deliver(let chunk): bodyWaiter.take()?.resume(returning: chunk)
      case .fail(let error): bodyWaiter.take()?.resume(throwing: error)
      case .wait: break
      }
    } else if requestWaiter != nil {
      let action = state.nextRequest(isReceivingHead: meter.start != nil)
      if case .wait = action { return }
      requestWaiter.take()?.resume(returning: perform(action))
    }
  }

  /// Returns the request to handle, if the action has one.
  private func perform(_ action: HTTPConnectionStateMachine.RequestAction) -> HTTPRequestHead? {
    switch action {
    case .handle(let head):
      registryEntry.markBusy()
      progress?.record()
      resumeInput()
      return head
    case .reject(let status, let includesBody): reject(status, includesBody: includesBody)
    case .closeAfterFlush: closeAfterFlush()
    case .close: close()
    case .wait: break
    }
    return nil
  }

  private func resumeInput() {
    guard hasPendingRead, state.wantsInput else { return }
    hasPendingRead = false
    context?.read()
  }

  /// An idle connection can be evicted, so it is idle only once the previous response is flushed.
  private func markIdleOnceFlushed() {
    guard requestWaiter != nil, !state.isClosed else { return }
    if channel.bufferedBytes == 0 { return registryEntry.markIdle(since: timeouts.lastActivity) }
    registryEntry.markStalled(since: timeouts.writeStalledSince)
    if isDraining { return }
    isDraining = true
    writeAndFlush(nil) { [self] in
      isDraining = false
      timeouts.recordWrite(at: .now())
      markIdleOnceFlushed()
    }
  }

  // MARK: Writing responses

  func beginResponse(_ head: HTTPServerResponseHead, length: Int?) throws {
    try state.beginResponse(head, length: length)
  }

  func discardUnsentResponse() -> Bool {
    guard state.discardUnsentResponse() else { return false }
    stopHeartbeat()
    return true
  }

  func disableKeepAlive() { state.disableKeepAlive() }

  /// Writes a chunk of the body and waits until the channel is writable.
  func write(_ chunk: ByteBuffer) async throws {
    try writeWithoutWaiting(chunk)
    try await waitUntilWritable()
  }

  func finishResponse() async throws {
    stopHeartbeat()
    switch try closingOnLengthMismatch({ try state.finishResponse() }) {
    case .write(let bytes): if let bytes { writeAndFlush(bytes) }
    case .writeAndClose(let bytes): writeAndFlush(bytes) { [self] in close() }
    case .writeAndLinger(let bytes): writeAndFlush(bytes) { [self] in linger() }
    }
    timeouts.recordWrite(at: .now())
    try await waitUntilWritable()
  }

  /// Ends the response and waits until all of it is flushed. Throws if a write fails.
  func finishAndFlushResponse() async throws {
    guard let context else { throw HTTPServerError.closed }
    let action = try closingOnLengthMismatch { try state.finishResponse() }
    markWriteStalled()
    isAwaitingFlush = true
    defer { isAwaitingFlush = false }
    // Writes complete in order, so an empty one stands for those before it.
    try await context.writeAndFlush(wrapOutboundOut(action.bytes ?? ByteBuffer())).get()
    timeouts.recordWrite(at: .now())
    switch action {
    case .write: break
    case .writeAndClose: close()
    case .writeAndLinger: linger()
    }
  }

  /// Responds with 101 and replaces the HTTP handlers with `handlers`.
  func upgrade(_ head: HTTPServerResponseHead, to handlers: [any ChannelHandler]) throws {
    guard let context else { throw HTTPServerError.closed }
    writeAndFlush(try state.upgrade(head))
    timer.take()?.cancel()
    let pipeline = context.pipeline.syncOperations
    let decoder = try pipeline.context(handlerType: ByteToMessageHandler<HTTPRequestDecoder>.self)
    let meter = try pipeline.context(handlerType: HTTPHeadMeterHandler.self)
    try pipeline.addHandlers(handlers)
    pipeline.removeHandler(context: meter, promise: nil)
    pipeline.removeHandler(context: context, promise: nil)
    // The decoder is removed last, and asynchronously: it forwards the bytes after the request.
    let channel = channel
    pipeline.removeHandler(context: decoder).whenComplete { _ in
      channel.pipeline.fireChannelReadComplete()
    }
    if hasPendingRead { channel.read() }
  }

  func writeWithoutWaiting(_ chunk: ByteBuffer) throws {
    heartbeat?.lastWrite = .now()
    progress?.record()
    switch try closingOnLengthMismatch({ try state.write(chunk) }) {
    case .none: break
    case .one(let bytes): writeAndFlush(bytes)
    case .two(let first, let second):
      context?.write(wrapOutboundOut(first), promise: nil)
      writeAndFlush(second)
    }
  }

  private func closingOnLengthMismatch<Action>(_ body: () throws -> Action) throws -> Action {
    do {
      return try body()
    } catch HTTPServerError.lengthMismatch {
      close()
      throw HTTPServerError.lengthMismatch
    }
  }

  private func waitUntilWritable() async throws {
    if channel.isWritable || state.isClosed { return }
    markWriteStalled()
    defer { registryEntry.clearStalled() }
    try await withUnsafeThrowingContinuation { writeWaiter = $0 }
  }

  private func markWriteStalled() {
    let now = NIODeadline.now()
    timeouts.recordWrite(at: now)
    registryEntry.markStalled(since: now)
  }

  private func writeAndFlush(_ bytes: ByteBuffer) {
    context?.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
  }

  /// Calls `completion` when `bytes` and all earlier writes have been flushed or have failed.
  private func writeAndFlush(_ bytes: ByteBuffer?, completion: @escaping () -> Void) {
    guard let context else { return }
    let promise = context.eventLoop.makePromise(of: Void.self)
    promise.futureResult.assumeIsolated().whenComplete { _ in completion() }
    context.writeAndFlush(wrapOutboundOut(bytes ?? ByteBuffer()), promise: promise)
  }

  // MARK: Heartbeats

  func startHeartbeat(_ bytes: ByteBuffer, every interval: TimeAmount) {
    guard state.isStreaming else { return }
    stopHeartbeat()
    heartbeat = Heartbeat(bytes: bytes, interval: interval)
    heartbeatTimerFired()
  }

  private func stopHeartbeat() { heartbeat.take()?.timer?.cancel() }

  /// Writes do not reschedule the timer: it checks `lastWrite` when it fires.
  private func heartbeatTimerFired() {
    guard var current = heartbeat else { return }
    let now = NIODeadline.now()
    let isDue = current.lastWrite + current.interval <= now
    if isDue { current.lastWrite = now }
    current.timer = channel.eventLoop.assumeIsolated().scheduleTask(
      deadline: current.lastWrite + current.interval
    ) { [self] in heartbeatTimerFired() }
    heartbeat = current
    // A client that is not reading needs no filler.
    if isDue, channel.isWritable { try? writeWithoutWaiting(current.bytes) }
  }

  // MARK: Closing

  /// Closes the connection and drops unsent bytes.
  func close() {
    // With TLS the channel stays open until the peer's `close_notify`.
    state.disableKeepAlive()
    context?.close(promise: nil)
  }

  /// Closes a failed or evicted connection below TLS. The timer of a TLS shutdown would keep its
  /// memory for seconds, although it no longer counts toward the limit.
  private func closeSocket() {
    state.disableKeepAlive()
    (tlsContext ?? context)?.close(promise: nil)
  }

  private func closeAfterFlush() {
    if state.isClosing || state.isClosed { return }
    // Nothing has been written, and a flush would wait for an unfinished TLS handshake.
    guard state.hasSeenRequest else { return close() }
    state.beginClosing()
    markWriteStalled()
    writeAndFlush(nil) { [self] in close() }
  }

  private func reject(_ status: HTTPResponseStatus, message: String? = nil, includesBody: Bool) {
    if state.isClosed { return }
    onRefusal(status)
    markWriteStalled()
    writeAndFlush(state.reject(status, message: message, includesBody: includesBody)) { [self] in
      linger()
    }
  }

  /// Closes the output and keeps reading for a while. A full close while the client is still
  /// sending would reset the connection and could lose the response (RFC 9112, section 9.6).
  private func linger() {
    let now = NIODeadline.now()
    guard state.beginLingering(now: now) else { return close() }
    meter.stop()
    scheduleTimeoutCheck(at: now + HTTPServerLimits.lingerTimeout)
    context?.close(mode: .output, promise: nil)
    resumeInput()
  }

  // MARK: Timeouts

  private var currentWait: ConnectionTimeouts.Wait? {
    if let start = state.lingerStart { return .linger(since: start) }
    if writeWaiter != nil || isAwaitingFlush { return .write }
    if bodyWaiter != nil { return .body }
    if state.isResponding, let progress {
      return cancellationTime.map { .cancellation(since: $0) }
        ?? .responder(lastProgress: progress.last)
    }
    guard requestWaiter != nil else { return state.isClosing ? .write : nil }
    if let start = meter.start { return .head(since: start, isFirst: !state.hasSeenRequest) }
    return isDraining ? .write : .request(isFirst: !state.hasSeenRequest)
  }

  private func scheduleTimeoutCheck(at deadline: NIODeadline) {
    timer?.cancel()
    timer = channel.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { [self] in
      checkTimeouts()
    }
  }

  /// A task stays cancelled, so this is the connection's last request.
  private func cancelResponder() {
    let now = NIODeadline.now()
    cancellationTime = now
    progress?.isExpired = true
    state.disableKeepAlive()
    scheduleTimeoutCheck(at: now + HTTPServerLimits.cancellationTimeout)
    task?.cancel()
  }

  private func checkTimeouts() {
    timer = nil
    if state.isClosed { return }
    let wait = currentWait
    let action = timeouts.check(wait, now: .now()) { [channel] in channel.unacknowledgedBytes ?? 0 }
    switch action {
    case .checkAgain(let deadline): scheduleTimeoutCheck(at: deadline)
    case .rejectRequest:
      reject(.requestTimeout, includesBody: true)
      resumeReader()
    case .failBodyRead: bodyWaiter.take()?.resume(throwing: HTTPServerError.timedOut)
    case .cancelResponder: cancelResponder()
    case .replaceResponder where state.isResponseUnsent:
      let message =
        "the request made no progress; the change may have been applied, or may still be"
      reject(.serviceUnavailable, message: message, includesBody: !state.isHeadRequest)
    case .replaceResponder, .close: close()
    }
    if timer == nil, !state.isClosed { scheduleTimeoutCheck(at: .now() + timeouts.checkInterval) }
  }
}
