import NIOCore
import NIOHTTP1
import NIOTLS

/// One connection: carries one exchange at a time, and is free in between.
///
/// Lives on the event loop of its channel, as its ``HTTPLane`` does.
final class HTTPConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias OutboundOut = HTTPClientRequestPart

  enum Phase {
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

  static let pieceBytes = 128 << 10

  let lane: HTTPLane
  let configuration: HTTPUpstreamConfiguration
  let wire: HTTPWire
  let input: HTTPInput
  private let waitsForTLS: Bool
  var context: ChannelHandlerContext?
  var phase = Phase.opening
  /// When the connection closes unless something happens.
  var deadline: NIODeadline?
  /// What is waited for until then.
  var awaited = "TLS"
  /// Whether it has been free or has carried an exchange: then the server may be closing it.
  var isUsed = false
  var wantsRead = true
  /// Since when the task that reads an answer has not kept up.
  var pausedSince: NIODeadline?
  var isSending = false
  var isRequestSent = false
  /// Whether the kernel has taken the head of the request.
  var isHeadSent = false
  /// Where on the wire the request ends, once it was sent.
  var requestEnd: Int?
  var hasHead = false
  /// Whether the end of the answer can be told from the end of the connection.
  var hasKnownEnd = true
  /// How much of the answer's body is still to come; nil: nobody knows.
  var rest: Int?
  var keepsAlive = false
  /// Why it closes, if not in good order.
  private(set) var reason: (any Error)?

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

  func expect(_ what: String, within timeout: Duration) {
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

  func becomeIdle() {
    phase = .idle
    wantsRead = true
    expect("a request", within: configuration.idleTimeout)
  }

  // MARK: The end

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

  func end(_ exchange: HTTPExchange, _ kind: HTTPUpstreamError.Kind, _ message: String) {
    exchange.fail(exchange.error(kind, message))
    close()
  }

  /// Ends the connection before it returns: nothing more is read, and no request gets it.
  func close(for error: (any Error)? = nil) {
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
}
