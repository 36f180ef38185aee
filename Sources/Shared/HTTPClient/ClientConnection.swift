import NIOCore
import NIOHTTP1
import NIOTLS

/// A pooled HTTP/1.1 connection, which carries one exchange (a request and its response) at a time.
/// It is confined to the event loop of its `ConnectionPool`.
final class ClientConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias OutboundOut = ByteBuffer

  private enum Phase {
    case opening
    case idle
    case busy(ClientExchange)
    /// Discarding the rest of an abandoned response, up to this many bytes.
    case draining(Int)
    case closed
  }

  /// What to do with the rest of a response that its reader has abandoned.
  enum DrainPolicy {
    case close
    /// Drain it if it is known to be short. A body of unknown length may be endless and costly to
    /// generate.
    case drainIfShort
    /// Only the end of the body is expected: drain it if it is short and arrives soon.
    case drainUntilEnd
  }

  private static let maximumChunkBytes = 128 << 10

  private let pool: ConnectionPool
  private let configuration: HTTPUpstreamConfiguration
  private let socket: SocketProgressHandler
  private let responseProgress: ResponseProgressHandler
  private let decoder: HTTPResponseDecoder
  private let bodyIdleTimeout: TimeAmount
  private var context: ChannelHandlerContext?
  /// Where requests are written as bytes. That is below the decoder, which accepts only NIO's
  /// request parts, each boxed and cast on its way.
  private var output: ChannelHandlerContext?
  private var phase = Phase.opening
  /// When the current wait times out.
  private(set) var deadline: NIODeadline? {
    didSet {
      if let deadline, deadline < oldValue ?? .distantFuture { pool.scheduleSweep(for: deadline) }
    }
  }
  /// A description of the current wait, for the timeout error.
  private var waitDescription = "TLS"
  /// Whether the connection has been idle or used before. If so, the server may be closing it.
  var isReused = false
  private var wantsRead = true
  /// When reading was paused for backpressure.
  private var pausedSince: NIODeadline?
  private var isSending = false
  private var isRequestSent = false
  /// Whether the request head has been written to the socket.
  private var isHeadSent = false
  /// The socket offset at which the request ends, once it is sent.
  private var requestEnd: Int?
  private var hasResponseHead = false
  /// Whether the response has framing of its own, and does not end with the connection.
  private var hasFraming = true
  /// `nil` if the length is unknown.
  private var remainingBodyBytes: Int?
  private var keepsAlive = false
  /// Whether to return to the pool after the current read. If the next request started earlier, it
  /// would take any surplus bytes of that read for its response.
  private var isReleasePending = false
  /// The error that is closing the connection, if any.
  private var closeError: (any Error)?

  init(
    pool: ConnectionPool, socket: SocketProgressHandler, responseProgress: ResponseProgressHandler,
    decoder: HTTPResponseDecoder, output: ChannelHandlerContext
  ) {
    self.pool = pool
    configuration = pool.configuration
    bodyIdleTimeout = TimeAmount(configuration.bodyIdleTimeout)
    self.socket = socket
    self.responseProgress = responseProgress
    self.decoder = decoder
    self.output = output
  }

  private func setTimeout(waitingFor what: String, within timeout: Duration) {
    waitDescription = what
    deadline = pool.eventLoop.now + TimeAmount(timeout)
  }

  private func expectMoreOfTheResponse() {
    waitDescription = "more of the response"
    deadline = .now() + bodyIdleTimeout
  }

  // MARK: Opening

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { (self.context, output) = (nil, nil) }

  func channelActive(context: ChannelHandlerContext) {
    pool.add(self)
    if configuration.origin.usesTLS {
      setTimeout(waitingFor: "TLS", within: configuration.connectTimeout)
    } else {
      becomeReady(context)
    }
    context.fireChannelActive()
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case .handshakeCompleted? = event as? TLSUserEvent {
      // This cannot fail on an open channel.
      try? context.channel.syncOptions?.setOption(.autoRead, value: false)
      becomeReady(context)
    }
    context.fireUserInboundEventTriggered(event)
  }

  private func becomeReady(_ context: ChannelHandlerContext) {
    guard case .opening = phase else { return }
    becomeIdle()
    context.read()
    pool.opened(self)
  }

  private func becomeIdle() {
    phase = .idle
    wantsRead = true
    setTimeout(waitingFor: "a request", within: configuration.idleTimeout)
  }

  // MARK: Sending

  var isAvailable: Bool {
    if case .idle = phase { context?.channel.isActive == true } else { false }
  }

  /// Starts an exchange. Returns `false` if it is already finished or the connection is closed.
  func start(_ exchange: ClientExchange) -> Bool {
    guard case .idle = phase, let context, let output, context.channel.isActive,
      exchange.attach(
        to: NIOLoopBound(self, eventLoop: pool.eventLoop), isNew: !isReused)
    else { return false }
    phase = .busy(exchange)
    (isRequestSent, hasResponseHead, keepsAlive, wantsRead) = (false, false, false, true)
    (isHeadSent, requestEnd, responseProgress.hasReceivedBytes) = (false, nil, false)
    pausedSince = nil
    let sent = context.eventLoop.makePromise(of: Void.self)
    sent.futureResult.assumeIsolated().whenSuccess { [self] in isHeadSent = true }
    // The method tells the decoder whether the response has a body.
    decoder.write(data: .head(.init(version: .http1_1, method: exchange.request.method, uri: "")))
    output.write(wrapOutboundOut(exchange.head), promise: sent)
    sendMore()
    return true
  }

  /// Writes the available part of the request while the channel is writable.
  func sendMore() {
    guard !isSending, !isRequestSent, !hasResponseHead else { return }
    isSending = true
    defer { isSending = false }
    // A write can re-enter this handler.
    while case .busy(let exchange) = phase, let context, !isRequestSent {
      guard context.channel.isWritable else {
        return setTimeout(
          waitingFor: "the server to read the request", within: configuration.bodyIdleTimeout)
      }
      switch exchange.takeOutgoing(upTo: Self.maximumChunkBytes) {
      case .part(let part):
        write(part, asChunk: exchange.request.isChunked)
        if !context.channel.isWritable { output?.flush() }
      case .pending:
        deadline = nil
        output?.flush()
        return
      case .end:
        isRequestSent = true
        setTimeout(
          waitingFor:
            "a response", within: exchange.request.responseTimeout ?? configuration.responseTimeout)
        if let limit = exchange.request.deadline { deadline = min(deadline ?? limit, limit) }
        if exchange.request.isChunked { write(ByteBuffer(), asChunk: true) }
        output?.flush()
        requestEnd = socket.writtenBytes
      }
    }
  }

  /// An empty chunk ends a chunked body (RFC 9112, section 7.1).
  private func write(_ part: ByteBuffer, asChunk: Bool) {
    func write(_ bytes: ByteBuffer) { output?.write(wrapOutboundOut(bytes), promise: nil) }
    if asChunk { write(ByteBuffer(string: String(part.readableBytes, radix: 16) + "\r\n")) }
    write(part)
    if asChunk { write(ByteBuffer(staticString: "\r\n")) }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { sendMore() }
    context.fireChannelWritabilityChanged()
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch (unwrapInboundIn(data), phase) {
    case (.head(let head), .busy(let exchange)) where !hasResponseHead: receive(head, exchange)
    case (.body(let part), .busy(let exchange)) where hasResponseHead:
      remainingBodyBytes? -= part.readableBytes
      expectMoreOfTheResponse()
      wantsRead = exchange.receive(part)
      if !wantsRead {
        deadline = nil
        pausedSince = pausedSince ?? pool.eventLoop.now
      }
    case (.end, .busy(let exchange)) where hasResponseHead:
      // A close-delimited body is complete only after a clean close, not after a reset or TLS
      // truncation.
      guard hasFraming || (responseProgress.wasClosedCleanly && closeError == nil) else {
        phase = .closed
        return handleConnectionLoss(exchange)
      }
      finish { exchange.receiveEnd() }
    case (.body(let part), .draining(let remaining)):
      if part.readableBytes > remaining {
        close()
      } else {
        phase = .draining(remaining - part.readableBytes)
      }
    case (.end, .draining): finish {}
    case (_, .closed): break
    default: close(for: HTTPParserError.unknown)
    }
  }

  private func receive(_ head: HTTPResponseHead, _ exchange: ClientExchange) {
    hasResponseHead = true
    hasFraming = head.hasFraming(after: exchange.request.method)
    remainingBodyBytes = head.headers.first(name: "content-length").flatMap { Int($0) }
    guard hasFraming || configuration.allowsCloseDelimitedBodies else {
      return end(
        exchange, .malformed,
        "got a body of unknown length, whose truncation could not be detected")
    }
    keepsAlive = head.isKeepAlive && isRequestSent && hasFraming
    if !configuration.responseBeginsWithBody || !isRequestSent { expectMoreOfTheResponse() }
    exchange.receive(head)
  }

  /// Completes the response, then returns the connection to the pool or closes it.
  private func finish(_ notify: () -> Void) {
    isReused = true
    if keepsAlive, context?.channel.isActive == true {
      becomeIdle()
      notify()
      isReleasePending = true
    } else {
      phase = .closed
      notify()
      close()
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    if case .busy(let exchange) = phase { exchange.readComplete() }
    if exchange(&isReleasePending, with: false), isAvailable { pool.release(self) }
    // Requesting the read before the event loop moves on saves a system call.
    if wantsRead { socket.read() }
  }

  func resumeReading(for exchange: ClientExchange) {
    guard case .busy(let current) = phase, current === exchange, !wantsRead else { return }
    wantsRead = true
    pausedSince = nil
    expectMoreOfTheResponse()
    context?.read()
  }

  /// Whether reading has been paused for so long that the connection may be evicted.
  func hasStalledReader(at now: NIODeadline) -> Bool {
    guard case .busy = phase, let pausedSince, let limit = configuration.stalledReaderTimeout else {
      return false
    }
    return pausedSince + TimeAmount(limit) <= now
  }

  /// Closes the connection to make room in the pool for waiting requests.
  func evict() {
    guard case .busy(let exchange) = phase else { return }
    end(exchange, .evicted, "was evicted: its reader stalled while other requests waited")
  }

  // MARK: Closing

  /// Called when the task has abandoned the exchange.
  func detachReader(_ exchange: ClientExchange, _ policy: DrainPolicy) {
    guard case .busy(let current) = phase, current === exchange else { return }
    let maximumBytes = configuration.drainBytes
    let isShort =
      switch policy {
      case .close: false
      case .drainIfShort: remainingBodyBytes.map { $0 <= maximumBytes } ?? false
      case .drainUntilEnd: remainingBodyBytes.map { $0 <= maximumBytes } ?? true
      }
    guard isShort, hasResponseHead, keepsAlive else { return close() }
    phase = .draining(maximumBytes)
    wantsRead = true
    setTimeout(waitingFor: "the rest of the response", within: configuration.drainTimeout)
    context?.read()
  }

  /// Called when the deadline has passed.
  func expire() {
    deadline = nil
    switch phase {
    case .opening:
      close(for: ChannelError.connectTimeout(TimeAmount(configuration.connectTimeout)))
    case .busy(let exchange):
      end(exchange, .timedOut, "timed out waiting for \(waitDescription)")
    case .idle, .draining, .closed: close()
    }
  }

  static let shutDownMessage = "was aborted: the client was shut down"

  func abort() {
    if case .busy(let exchange) = phase {
      end(exchange, .shutDown, Self.shutDownMessage)
    } else {
      close()
    }
  }

  private func end(_ exchange: ClientExchange, _ kind: HTTPUpstreamError.Kind, _ message: String) {
    exchange.fail(exchange.error(kind, message))
    close()
  }

  /// Closes synchronously: nothing more is read, and no request can get this connection.
  private func close(for error: (any Error)? = nil) {
    closeError = closeError ?? error
    // Send `close_notify` only (RFC 8446, section 6.1). A full TLS close would wait seconds for the
    // server's.
    if configuration.origin.usesTLS { context?.close(mode: .output, promise: nil) }
    socket.close()
  }

  func closeIfIdle() {
    if case .idle = phase { close() }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { close(for: error) }

  func channelInactive(context: ChannelHandlerContext) {
    let previous = phase
    phase = .closed
    pool.remove(self)
    switch previous {
    case .opening: pool.connectFailed(closeError ?? ChannelError.eof)
    case .busy(let exchange): handleConnectionLoss(exchange)
    case .idle, .draining, .closed: break
    }
    context.fireChannelInactive()
  }

  /// Retries the request or fails it, after its connection has closed.
  ///
  /// A client must not retry a non-idempotent request unless it knows that the request was never
  /// applied (RFC 9110, section 9.2.2). Go's `net/http` (`persistConn.shouldRetryRequest`), nginx
  /// (`proxy_next_upstream`) and Envoy (`reset-before-request`) have similar rules. Ours are:
  ///
  /// - Retry only on a reused or previously idle connection, which the server may have been
  ///   closing.
  /// - Never retry after the first byte of a response.
  /// - Retry an idempotent request.
  /// - Retry any other request only if the server cannot have received all of it: the head was
  ///   never sent, or the server closed before the last byte arrived (see `SocketProgressHandler`).
  ///   A server that crashed while processing it, or sent a reset, does not get it again.
  /// - Retry once, on a new connection.
  private func handleConnectionLoss(_ exchange: ClientExchange) {
    let hasResponse =
      hasResponseHead || responseProgress.hasReceivedBytes || closeError is HTTPParserError
    if !hasResponse, exchange.detach(wasUndelivered: isRequestUndelivered, wasStale: isReused) {
      return pool.retry(exchange)
    }
    if closeError is HTTPParserError, !hasResponseHead {
      exchange.fail(
        exchange.error(.malformed, "got a response that is not valid HTTP", cause: closeError))
    } else {
      let stage = hasResponseHead ? "during the response" : "before a response"
      exchange.fail(
        exchange.error(.closed, "lost its connection \(stage)", cause: closeError))
    }
  }

  /// Whether the server cannot have received the whole request.
  private var isRequestUndelivered: Bool {
    if !isHeadSent { return true }
    guard let deliveredBytes = socket.deliveredBytes else { return false }
    return deliveredBytes < requestEnd ?? .max
  }
}

extension HTTPResponseHead {
  /// Whether the body's length is known without waiting for the connection to close.
  fileprivate func hasFraming(after method: HTTPMethod) -> Bool {
    if method == .HEAD || [204, 304].contains(status.code) { return true }
    return headers.contains(name: "content-length") || headers.contains(name: "transfer-encoding")
  }
}
