import NIOCore
import NIOHTTP1
import NIOTLS

/// One connection: carries one exchange at a time, and is free in between.
///
/// Lives on the event loop of its channel, as its ``ConnectionPool`` does.
final class ClientConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias OutboundOut = HTTPClientRequestPart

  private enum Phase {
    case opening
    case idle
    case busy(ClientExchange)
    /// Reads the rest of an answer that nobody wants, so many bytes of it at most.
    case draining(Int)
    case closed
  }

  /// What becomes of the rest of an answer whose reader has gone, and with it of the connection.
  enum DrainPolicy {
    case close
    /// Read if it is known to be short. One of unknown length may have no end, and be costly to make.
    case drainIfShort
    /// Its end is due: read, if it comes soon and is short.
    case drainUntilEnd
  }

  private static let maximumChunkBytes = 128 << 10

  private let pool: ConnectionPool
  private let configuration: HTTPUpstreamConfiguration
  private let socket: SocketProgressHandler
  private let input: InputObserver
  private let waitsForTLS: Bool
  private var context: ChannelHandlerContext?
  private var phase = Phase.opening
  /// When the connection closes unless something happens.
  private(set) var deadline: NIODeadline?
  /// What is waited for until then.
  private var awaited = "TLS"
  /// Whether it has been free or has carried an exchange: then the server may be closing it.
  var isUsed = false
  private var wantsRead = true
  /// Since when the task that reads an answer has not kept up.
  private var pausedSince: NIODeadline?
  private var isSending = false
  private var isRequestSent = false
  /// Whether the kernel has taken the head of the request.
  private var isHeadSent = false
  /// Where on the wire the request ends, once it was sent.
  private var requestEnd: Int?
  private var hasHead = false
  /// Whether the end of the answer can be told from the end of the connection.
  private var hasKnownEnd = true
  /// How much of the answer's body is still to come; nil: nobody knows.
  private var remainingBodyBytes: Int?
  private var keepsAlive = false
  /// Why it closes, if not in good order.
  private var reason: (any Error)?

  init(
    pool: ConnectionPool, configuration: HTTPUpstreamConfiguration, socket: SocketProgressHandler, input: InputObserver,
    waitsForTLS: Bool
  ) {
    self.pool = pool
    self.configuration = configuration
    self.socket = socket
    self.input = input
    self.waitsForTLS = waitsForTLS
  }

  private func expect(_ what: String, within timeout: Duration) {
    awaited = what
    deadline = pool.eventLoop.now + TimeAmount(timeout)
  }

  // MARK: Opening

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelActive(context: ChannelHandlerContext) {
    pool.add(self)
    if waitsForTLS {
      expect("TLS", within: configuration.connectTimeout)
    } else {
      becomeReady(context)
    }
    context.fireChannelActive()
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case .handshakeCompleted? = event as? TLSUserEvent {
      // Cannot fail on a channel that is open.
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
    expect("a request", within: configuration.idleTimeout)
  }

  // MARK: Sending

  /// Whether it can carry an exchange.
  var isAvailable: Bool {
    if case .idle = phase { context?.channel.isActive == true } else { false }
  }

  /// False if the exchange is over, or the connection is.
  func start(_ exchange: ClientExchange) -> Bool {
    guard case .idle = phase, let context, context.channel.isActive,
      exchange.attach(
        to: NIOLoopBound(self, eventLoop: pool.eventLoop), isNew: !isUsed)
    else { return false }
    phase = .busy(exchange)
    (isRequestSent, hasHead, keepsAlive, wantsRead) = (false, false, false, true)
    (isHeadSent, requestEnd, input.hasReceived) = (false, nil, false)
    pausedSince = nil
    let sent = context.eventLoop.makePromise(of: Void.self)
    sent.futureResult.assumeIsolated().whenSuccess { [self] in isHeadSent = true }
    context.write(wrapOutboundOut(.head(exchange.head)), promise: sent)
    sendMore()
    return true
  }

  /// Sends what there is of the request for as long as the socket takes it.
  func sendMore() {
    guard !isSending, !isRequestSent, !hasHead else { return }
    isSending = true
    defer { isSending = false }
    // A write may end in this handler again before it returns.
    while case .busy(let exchange) = phase, let context, !isRequestSent {
      guard context.channel.isWritable else {
        return expect("it takes the request", within: configuration.bodyIdleTimeout)
      }
      switch exchange.takeOutgoing(upTo: Self.maximumChunkBytes) {
      case .part(let part):
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(part))), promise: nil)
      case .pending:
        deadline = nil
        return context.flush()
      case .end:
        isRequestSent = true
        expect(
          "an answer", within: exchange.request.answerTimeout ?? configuration.answerTimeout)
        if let last = exchange.request.deadline { deadline = min(deadline ?? last, last) }
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        requestEnd = socket.written
      }
    }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { sendMore() }
    context.fireChannelWritabilityChanged()
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch (unwrapInboundIn(data), phase) {
    case (.head(let head), .busy(let exchange)) where !hasHead: receive(head, exchange)
    case (.body(let part), .busy(let exchange)) where hasHead:
      remainingBodyBytes? -= part.readableBytes
      expect("more of an answer", within: configuration.bodyIdleTimeout)
      wantsRead = exchange.receive(part)
      if !wantsRead {
        deadline = nil
        pausedSince = pausedSince ?? pool.eventLoop.now
      }
    case (.end, .busy(let exchange)) where hasHead:
      // Who resets a connection, or cuts TLS off, has not said that this is all.
      guard hasKnownEnd || (input.hasEnded && reason == nil) else {
        phase = .closed
        return handleConnectionLoss(exchange)
      }
      finish { exchange.receiveEnd() }
    case (.body(let part), .draining(let remaining)):
      if part.readableBytes > remaining { close() } else { phase = .draining(remaining - part.readableBytes) }
    case (.end, .draining): finish {}
    case (_, .closed): break
    default: close(for: HTTPParserError.unknown)
    }
  }

  private func receive(_ head: HTTPResponseHead, _ exchange: ClientExchange) {
    hasHead = true
    hasKnownEnd = head.hasKnownEnd(after: exchange.request.method)
    remainingBodyBytes = head.headers.first(name: "content-length").flatMap { Int($0) }
    guard hasKnownEnd || configuration.takesBodiesOfUnknownLength else {
      return end(
        exchange, .malformed,
        "was answered with a body of unknown length, which could end early unnoticed")
    }
    keepsAlive = head.isKeepAlive && isRequestSent && hasKnownEnd
    expect("more of an answer", within: configuration.bodyIdleTimeout)
    exchange.receive(head)
  }

  /// The answer is whole.
  private func finish(_ notify: () -> Void) {
    isUsed = true
    if keepsAlive, context?.channel.isActive == true {
      becomeIdle()
      notify()
      pool.release(self)
    } else {
      phase = .closed
      notify()
      close()
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    // Asked before the event loop turns to the next socket, this costs no system call.
    if wantsRead { context.read() }
    context.fireChannelReadComplete()
  }

  func resumeReading(for exchange: ClientExchange) {
    guard case .busy(let current) = phase, current === exchange, !wantsRead else { return }
    wantsRead = true
    pausedSince = nil
    expect("more of an answer", within: configuration.bodyIdleTimeout)
    context?.read()
  }

  /// Whether its reader has stopped for so long that it can give way to others.
  func isPaused(at now: NIODeadline) -> Bool {
    guard case .busy = phase, let pausedSince, let limit = configuration.pauseLimit else {
      return false
    }
    return pausedSince + TimeAmount(limit) <= now
  }

  /// Closes for the sake of others that wait.
  func evict() {
    guard case .busy(let exchange) = phase else { return }
    end(exchange, .gaveWay, "was not read on while others waited for its connection")
  }

  // MARK: Closing

  /// The task of an exchange has gone.
  func detachReader(_ exchange: ClientExchange, _ policy: DrainPolicy) {
    guard case .busy(let current) = phase, current === exchange else { return }
    let maximumBytes = configuration.drainBytes
    let isShort =
      switch policy {
      case .close: false
      case .drainIfShort: remainingBodyBytes.map { $0 <= maximumBytes } ?? false
      case .drainUntilEnd: remainingBodyBytes.map { $0 <= maximumBytes } ?? true
      }
    guard isShort, hasHead, keepsAlive else { return close() }
    phase = .draining(maximumBytes)
    wantsRead = true
    expect("the rest of an answer", within: configuration.drainTimeout)
    context?.read()
  }

  /// Called when the deadline has passed.
  func expire() {
    deadline = nil
    switch phase {
    case .opening:
      close(for: ChannelError.connectTimeout(TimeAmount(configuration.connectTimeout)))
    case .busy(let exchange):
      end(exchange, .timedOut, "waited too long: expected that \(awaited) comes")
    case .idle, .draining, .closed: close()
    }
  }

  static let shutDownMessage = "was ended: this client was closed"

  func abort() {
    if case .busy(let exchange) = phase { end(exchange, .shutDown, Self.shutDownMessage) } else { close() }
  }

  private func end(_ exchange: ClientExchange, _ kind: HTTPUpstreamError.Kind, _ message: String) {
    exchange.fail(exchange.error(kind, message))
    close()
  }

  /// Ends the connection before it returns: nothing more is read, and no request gets it.
  private func close(for error: (any Error)? = nil) {
    reason = reason ?? error
    // TLS says goodbye (RFC 8446, section 6.1). Closed as a whole, it would read on until the server
    // does so, too, for seconds.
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
    case .opening: pool.connectFailed(reason ?? ChannelError.eof)
    case .busy(let exchange): handleConnectionLoss(exchange)
    case .idle, .draining, .closed: break
    }
    context.fireChannelInactive()
  }

  /// Sends the request once more, or says that it has failed.
  ///
  /// "A client SHOULD NOT automatically retry a request with a non-idempotent method unless it has
  /// some means to know that the request semantics are actually idempotent, regardless of the method,
  /// or some means to detect that the original request was never applied" (RFC 9110, section 9.2.2).
  /// What others make of it: Go's `net/http` repeats a POST only if no byte of it was written
  /// (`persistConn.shouldRetryRequest`), nginx none that was sent (`proxy_next_upstream` without
  /// `non_idempotent`), Envoy what was lost before its head was sent (`reset-before-request`). Here:
  ///
  /// - Only a connection that has been used or free before can have been closing when the request
  ///   came. One that is new has no reason to end.
  /// - After the first byte of an answer, whatever it is, nothing is repeated.
  /// - A request that does no more when it comes twice (``HTTPUpstreamRequest/isRepeatable``) is
  ///   repeated otherwise.
  /// - Any other is repeated only if the server cannot have had all of it: its head was never sent, or
  ///   the server ended its side before it had received the last byte (see ``SocketProgressHandler``). A server that
  ///   worked on it and died does not get it again, nor one that sent a reset.
  /// - Once, and on a new connection.
  private func handleConnectionLoss(_ exchange: ClientExchange) {
    let hasResponse = hasHead || input.hasReceived || reason is HTTPParserError
    if !hasResponse, exchange.detach(wasUnread: isUnread, wasStale: isUsed) {
      return pool.restart(exchange)
    }
    if reason is HTTPParserError, !hasHead {
      exchange.fail(exchange.error(.malformed, "got no HTTP for an answer", cause: reason))
    } else {
      let place = hasHead ? "in the middle of the answer" : "before an answer"
      exchange.fail(
        exchange.error(.closed, "lost its connection \(place)", cause: reason))
    }
  }

  /// Whether the server cannot have had all of the request.
  private var isUnread: Bool {
    if !isHeadSent { return true }
    guard let received = socket.received else { return false }
    return received < requestEnd ?? .max
  }
}

extension HTTPResponseHead {
  /// Whether the end of the body can be told from the end of the connection.
  fileprivate func hasKnownEnd(after method: HTTPMethod) -> Bool {
    if method == .HEAD || [204, 304].contains(status.code) { return true }
    return headers.contains(name: "content-length") || headers.contains(name: "transfer-encoding")
  }
}
