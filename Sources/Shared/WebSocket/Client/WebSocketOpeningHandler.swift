import NIOCore

/// Begins a connection and steps aside: whoever takes its place gets what came behind the answer.
final class WebSocketOpeningHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let url: WebSocketURL
  private let configuration: WebSocketConfiguration
  private let ready: EventLoopPromise<WebSocketChannel>
  private var handshake: WebSocketHandshake
  private var received = ByteBuffer()
  private var hasBegun = false
  private var isDone = false

  init(
    to url: WebSocketURL, _ configuration: WebSocketConfiguration,
    _ ready: EventLoopPromise<WebSocketChannel>
  ) {
    self.url = url
    self.configuration = configuration
    self.ready = ready
    handshake = WebSocketHandshake(configuration)
  }

  func handlerAdded(context: ChannelHandlerContext) {
    if context.channel.isActive { begin(context) }
  }

  func channelActive(context: ChannelHandlerContext) {
    begin(context)
    context.fireChannelActive()
  }

  private func begin(_ context: ChannelHandlerContext) {
    guard !hasBegun else { return }
    hasBegun = true
    let request = handshake.request(to: url, headers: configuration.headers)
    context.writeAndFlush(wrapOutboundOut(request), promise: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var part = unwrapInboundIn(data)
    if received.readableBytes == 0 { received = part } else { received.writeBuffer(&part) }
    guard !isDone else { return }
    do throws(WebSocketFault) {
      switch try handshake.receive(&received) {
      case .needsMore: break
      case .refused(let refusal): fail(WebSocketError(refusal, address: url.description), context)
      case .accepted(let subprotocol):
        isDone = true
        // A few reads may be on their way; no more are made before somebody wants them.
        try? context.channel.syncOptions?.setOption(.autoRead, value: false)
        ready.succeed(
          WebSocketChannel(channel: context.channel, subprotocol: subprotocol, opening: self))
      }
    } catch {
      fail(.init(.malformed, address: url.description, error.description), context)
    }
  }

  func channelInactive(context: ChannelHandlerContext) {
    // The end of the connection may be that of a refusal.
    if !isDone, case .refused(let refusal)? = try? handshake.receive(&received, isEnd: true) {
      fail(WebSocketError(refusal, address: url.description), context)
    }
    fail(
      .init(
        .notConnected, address: url.description,
        "the connection was closed before the handshake was answered"), context)
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    fail(
      ConnectFailure.describe(error, isOpening: true, address: url.description), context)
    context.close(promise: nil)
  }

  private func fail(_ error: WebSocketError, _ context: ChannelHandlerContext) {
    guard !isDone else { return }
    isDone = true
    ready.fail(error)
    context.close(promise: nil)
  }

  func removeHandler(
    context: ChannelHandlerContext, removalToken: ChannelHandlerContext.RemovalToken
  ) {
    if received.readableBytes > 0 {
      context.fireChannelRead(wrapInboundOut(received))
      received = ByteBuffer()
    }
    context.leavePipeline(removalToken: removalToken)
  }
}
