import NIOCore
import NIOSOCKS

/// Connects a client to a destination that the SSRF rules allow. On success, it replaces itself
/// with a ``TunnelHandler``.
final class ConnectHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let destination: SOCKSDestination
  private let configuration: FilteringProxy.Configuration
  /// Whether the client waits for a SOCKS reply. Otherwise a failure only closes the connection.
  private let sendsReply: Bool
  private let onEvent: @Sendable (FilteringProxyEvent) -> Void
  /// Payload that the client sent before the reply.
  private var earlyData = ByteBuffer()

  init(
    to destination: SOCKSDestination, _ configuration: FilteringProxy.Configuration,
    sendsReply: Bool, onEvent: @escaping @Sendable (FilteringProxyEvent) -> Void
  ) {
    self.destination = destination
    self.configuration = configuration
    self.sendsReply = sendsReply
    self.onEvent = onEvent
  }

  func handlerAdded(context: ChannelHandlerContext) {
    // Bounds `earlyData`: nothing more is read until the tunnel exists.
    try? context.channel.syncOptions?.setOption(.autoRead, value: false)
    guard context.channel.isActive else { return }
    // Wait until the SOCKS codec has left the pipeline: an error can be written immediately, and
    // the codec does not accept raw bytes.
    context.eventLoop.assumeIsolated().execute { self.connect(context) }
  }

  func channelActive(context: ChannelHandlerContext) { connect(context) }

  private func connect(_ context: ChannelHandlerContext) {
    let connection = Connector(configuration, on: context.eventLoop).connect(to: destination)
    connection.assumeIsolated().whenComplete { [self] result in
      switch result {
      case .success(let channel): startTunnel(to: channel, context)
      case .failure(let error): reject(ConnectFailure(error), context)
      }
    }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    earlyData.writeImmutableBuffer(unwrapInboundIn(data))
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case ChannelEvent.inputClosed = event { context.close(promise: nil) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

  private func reject(_ failure: ConnectFailure, _ context: ChannelHandlerContext) {
    onEvent(
      failure.isBlocked
        ? .refused("\(destination)", reason: failure.reason)
        : .failed("\(destination)", reason: failure.reason))
    guard context.channel.isActive else { return }
    send(failure.reply, context)
    context.close(promise: nil)
  }

  private func send(_ reply: SOCKSServerReply, _ context: ChannelHandlerContext) {
    if sendsReply { context.writeAndFlush(wrapOutboundOut(reply.bytes), promise: nil) }
  }

  private func startTunnel(to upstream: any Channel, _ context: ChannelHandlerContext) {
    guard context.channel.isActive else { return upstream.close(promise: nil) }
    onEvent(.connected("\(destination)"))
    send(.succeeded, context)
    let (clientEnd, upstreamEnd) = TunnelHandler.pair()
    do {
      try upstream.pipeline.syncOperations.addHandler(upstreamEnd)
      try context.pipeline.syncOperations.addHandler(clientEnd)
    } catch {
      upstream.close(promise: nil)
      return context.close(promise: nil)
    }
    if earlyData.readableBytes > 0 {
      context.fireChannelRead(wrapInboundOut(earlyData))
      context.fireChannelReadComplete()
    }
    for channel in [upstream, context.channel] {
      // Fails only on a closed channel, where it does not matter.
      try? channel.syncOptions?.setOption(.autoRead, value: true)
    }
    context.pipeline.syncOperations.removeHandler(self, promise: nil)
  }
}
