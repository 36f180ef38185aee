import NIOCore

/// A connection on its event loop: handshake, frames in and out, keep-alive, close.
final class WebSocketChannelHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  enum Phase {
    case opening(WebSocketHandshake)
    case open
    /// This side has sent its close; what comes before the other's is dropped.
    case closing
    case closed
  }

  enum Outgoing {
    case message(OutgoingMessage)
    case close(WebSocketClosure)
  }

  let url: WebSocketURL
  let configuration: WebSocketConfiguration
  let inbox: WebSocketInbox
  /// Forgotten once it is kept: it holds the connection, which closes when nobody has it any more.
  private var ready: EventLoopPromise<WebSocketConnection>?

  var phase: Phase
  var context: ChannelHandlerContext?

  // Receiving.
  var received = ByteBuffer()
  var assembler: WebSocketAssembler
  var wantsRead = true
  var lastRead = NIODeadline.now()
  var awaitsPong = false

  // Sending.
  var queue = CircularBuffer<Outgoing>()
  var current: (frame: OutgoingFrame, message: OutgoingMessage?)?
  /// Only the last ping has to be answered.
  var pong: ByteBuffer?
  var ownsPing = false
  var isPumping = false

  var stallTimer: Scheduled<Void>?
  var keepAliveTimer: Scheduled<Void>?
  var closeTimer: Scheduled<Void>?
  /// Why the connection is about to end, if this side knows.
  var reason: WebSocketError?

  init(
    url: WebSocketURL, configuration: WebSocketConfiguration, inbox: WebSocketInbox,
    ready: EventLoopPromise<WebSocketConnection>
  ) {
    self.url = url
    self.configuration = configuration
    self.inbox = inbox
    self.ready = ready
    phase = .opening(WebSocketHandshake(configuration))
    assembler = WebSocketAssembler(
      sentBy: .server, maximumMessageBytes: configuration.maximumMessageBytes)
  }

  func error(
    _ kind: WebSocketError.Kind, _ message: String, cause: (any Error)? = nil
  ) -> WebSocketError {
    WebSocketError(kind, address: url.description, message, cause: cause)
  }

  // MARK: The life of the channel

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    if context.channel.isActive { begin(context) }
  }

  func channelActive(context: ChannelHandlerContext) {
    begin(context)
    context.fireChannelActive()
  }

  private func begin(_ context: ChannelHandlerContext) {
    guard case .opening(let handshake) = phase else { return }
    let request = handshake.request(to: url, headers: configuration.headers)
    context.writeAndFlush(wrapOutboundOut(request), promise: nil)
  }

  func channelInactive(context: ChannelHandlerContext) {
    if case .opening(var handshake) = phase, reason == nil {
      // The end of the connection may be that of the body.
      if case .refused(let refusal)? = try? handshake.receive(&received, isEnd: true) {
        refuse(refusal)
      }
    }
    end(reason ?? lost)
    context.fireChannelInactive()
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    end(reason ?? lost)
    self.context = nil
  }

  private var lost: WebSocketError {
    isOpening
      ? error(.notConnected, "the connection was closed before the handshake was answered")
      : error(.lost, "the connection ended without a word")
  }

  func errorCaught(context: ChannelHandlerContext, error cause: any Error) {
    if reason == nil {
      reason = ConnectFailure.describe(cause, isOpening: isOpening, address: url.description)
    }
    context.close(promise: nil)
  }

  private var isOpening: Bool {
    if case .opening = phase { true } else { false }
  }

  // MARK: The opening handshake

  func receiveHandshake(_ handshake: WebSocketHandshake) {
    var handshake = handshake
    do throws(WebSocketFault) {
      let outcome = try handshake.receive(&received)
      phase = .opening(handshake)
      switch outcome {
      case .needsMore: break
      case .refused(let refusal): refuse(refusal)
      case .accepted(let subprotocol):
        phase = .open
        // From here on what comes is read as fast as it is taken.
        try? context?.channel.syncOptions?.setOption(.autoRead, value: false)
        keepAlive()
        tellReady(subprotocol)
        receiveFrames()
      }
    } catch {
      reason = self.error(.malformed, error.description)
      context?.close(promise: nil)
    }
  }

  private func tellReady(_ subprotocol: String?) {
    guard let channel = context?.channel else { return }
    let bound = NIOLoopBound(self, eventLoop: channel.eventLoop)
    inbox.onRoom { channel.eventLoop.execute { bound.value.goOnReading() } }
    let ready = ready
    self.ready = nil
    ready?.succeed(
      WebSocketConnection(
        url: url, subprotocol: subprotocol, channel: channel, handler: bound, inbox: inbox))
  }

  private func refuse(_ refusal: WebSocketError.Refusal) {
    reason = WebSocketError(refusal, address: url.description)
    context?.close(promise: nil)
  }

  // MARK: The end

  /// Gives the connection up.
  func fail(_ error: WebSocketError) {
    reason = reason ?? error
    context?.close(promise: nil)
  }

  /// Tells all who wait. Only the first time counts.
  func end(_ error: WebSocketError, closure: WebSocketClosure? = nil) {
    if case .closed = phase { return }
    // Who has closed is not told that it was not answered.
    let isOwn = if case .closing = phase { true } else { false }
    phase = .closed
    for timer in [stallTimer, keepAliveTimer, closeTimer] { timer?.cancel() }
    (received, pong) = (ByteBuffer(), nil)
    ready?.fail(error)
    ready = nil
    let isOrderly = isOwn || closure?.isOrderly ?? false
    inbox.end(isOrderly ? .success(()) : .failure(error), closure: closure)
    current?.message?.finish(.failure(error))
    current = nil
    for case .message(let message) in queue { message.finish(.failure(error)) }
    queue.removeAll()
  }
}
