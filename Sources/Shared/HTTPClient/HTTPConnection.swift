import NIOCore
import NIOHTTP1
import NIOTLS

/// One connection: carries one exchange at a time, and is free in between.
///
/// Lives on the event loop of its channel, as its ``HTTPLane`` does.
final class HTTPConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias OutboundOut = HTTPClientRequestPart

  private enum Phase {
    case opening
    case idle
    case busy(HTTPExchange)
    /// Reads the rest of an answer that nobody wants, so many bytes of it at most.
    case draining(Int)
    case closed
  }

  /// What becomes of the rest of an answer whose reader has gone, and with it of the connection.
  enum Rest {
    case unwanted
    /// Read if it is known to be short. One of unknown length may have no end, and be costly to make.
    case readIfShort
    /// Its end is due: read, if it comes soon and is short.
    case awaited
  }

  private static let pieceBytes = 128 << 10

  private let lane: HTTPLane
  private let configuration: HTTPUpstreamConfiguration
  private let wire: HTTPWire
  private let input: HTTPInput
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
  private var rest: Int?
  private var keepsAlive = false
  /// Why it closes, if not in good order.
  private var reason: (any Error)?

  init(
    lane: HTTPLane, configuration: HTTPUpstreamConfiguration, wire: HTTPWire, input: HTTPInput,
    waitsForTLS: Bool
  ) {
    self.lane = lane
    self.configuration = configuration
    self.wire = wire
    self.input = input
    self.waitsForTLS = waitsForTLS
  }

  private func expect(_ what: String, within timeout: Duration) {
    awaited = what
    deadline = lane.eventLoop.now + TimeAmount(timeout)
  }

  // MARK: Opening

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelActive(context: ChannelHandlerContext) {
    lane.add(self)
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
    lane.opened(self)
  }

  private func becomeIdle() {
    phase = .idle
    wantsRead = true
    expect("a request", within: configuration.idleTimeout)
  }

  // MARK: Sending

  /// Whether it can carry an exchange.
  var isFree: Bool {
    if case .idle = phase { context?.channel.isActive == true } else { false }
  }

  /// False if the exchange is over, or the connection is.
  func start(_ exchange: HTTPExchange) -> Bool {
    guard case .idle = phase, let context, context.channel.isActive,
      exchange.attach(
        to: NIOLoopBound(self, eventLoop: lane.eventLoop), isNew: !isUsed)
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
      switch exchange.takeOutgoing(upTo: Self.pieceBytes) {
      case .part(let part):
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(part))), promise: nil)
      case .nothingYet:
        deadline = nil
        return context.flush()
      case .end:
        isRequestSent = true
        expect(
          "an answer", within: exchange.request.answerTimeout ?? configuration.answerTimeout)
        if let last = exchange.request.deadline { deadline = min(deadline ?? last, last) }
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        requestEnd = wire.written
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
      rest? -= part.readableBytes
      expect("more of an answer", within: configuration.bodyIdleTimeout)
      wantsRead = exchange.receive(part)
      if !wantsRead {
        deadline = nil
        pausedSince = pausedSince ?? lane.eventLoop.now
      }
    case (.end, .busy(let exchange)) where hasHead:
      // Who resets a connection, or cuts TLS off, has not said that this is all.
      guard hasKnownEnd || (input.hasEnded && reason == nil) else {
        phase = .closed
        return lose(exchange)
      }
      finish { exchange.receiveEnd() }
    case (.body(let part), .draining(let room)):
      if part.readableBytes > room { close() } else { phase = .draining(room - part.readableBytes) }
    case (.end, .draining): finish {}
    case (_, .closed): break
    default: close(for: HTTPParserError.unknown)
    }
  }

  private func receive(_ head: HTTPResponseHead, _ exchange: HTTPExchange) {
    hasHead = true
    hasKnownEnd = head.hasKnownEnd(after: exchange.request.method)
    rest = head.headers.first(name: "content-length").flatMap { Int($0) }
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
  private func finish(_ tell: () -> Void) {
    isUsed = true
    if keepsAlive, context?.channel.isActive == true {
      becomeIdle()
      tell()
      lane.release(self)
    } else {
      phase = .closed
      tell()
      close()
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    // Asked before the event loop turns to the next socket, this costs no system call.
    if wantsRead { context.read() }
    context.fireChannelReadComplete()
  }

  func goOnReading(for exchange: HTTPExchange) {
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
  func giveWay() {
    guard case .busy(let exchange) = phase else { return }
    end(exchange, .gaveWay, "was not read on while others waited for its connection")
  }

  // MARK: Closing

  /// The task of an exchange has gone.
  func letGo(_ exchange: HTTPExchange, _ fate: Rest) {
    guard case .busy(let current) = phase, current === exchange else { return }
    let most = configuration.drainBytes
    let isShort =
      switch fate {
      case .unwanted: false
      case .readIfShort: rest.map { $0 <= most } ?? false
      case .awaited: rest.map { $0 <= most } ?? true
      }
    guard isShort, hasHead, keepsAlive else { return close() }
    phase = .draining(most)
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

  static let ended = "was ended: this client was closed"

  func abort() {
    if case .busy(let exchange) = phase { end(exchange, .shutDown, Self.ended) } else { close() }
  }

  private func end(_ exchange: HTTPExchange, _ kind: HTTPUpstreamError.Kind, _ message: String) {
    exchange.fail(exchange.error(kind, message))
    close()
  }

  /// Ends the connection before it returns: nothing more is read, and no request gets it.
  private func close(for error: (any Error)? = nil) {
    reason = reason ?? error
    // TLS says goodbye (RFC 8446, section 6.1). Closed as a whole, it would read on until the server
    // does so, too, for seconds.
    if configuration.origin.usesTLS { context?.close(mode: .output, promise: nil) }
    wire.close()
  }

  func closeIfIdle() {
    if case .idle = phase { close() }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { close(for: error) }

  func channelInactive(context: ChannelHandlerContext) {
    let previous = phase
    phase = .closed
    lane.remove(self)
    switch previous {
    case .opening: lane.couldNotConnect(reason ?? ChannelError.eof)
    case .busy(let exchange): lose(exchange)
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
  ///   the server ended its side before it had received the last byte (see ``HTTPWire``). A server that
  ///   worked on it and died does not get it again, nor one that sent a reset.
  /// - Once, and on a new connection.
  private func lose(_ exchange: HTTPExchange) {
    let hasAnswer = hasHead || input.hasReceived || reason is HTTPParserError
    if !hasAnswer, exchange.detach(wasUnread: isUnread, wasStale: isUsed) {
      return lane.restart(exchange)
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
    guard let received = wire.received else { return false }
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
