package import NIOCore

/// The handler for one of the two channels of a ``WebSocketRelay``. It reads only while the relay
/// can forward.
package final class RelayChannel: ChannelDuplexHandler {
  package typealias InboundIn = ByteBuffer
  package typealias OutboundIn = ByteBuffer
  package typealias OutboundOut = ByteBuffer

  private let side: WebSocketSide
  private var relay: (any WebSocketRelay)?
  private var context: ChannelHandlerContext?
  private var hasStarted = false
  private var isPeerDisconnected = false
  /// Whether a read is deferred because of backpressure.
  private var hasPendingRead = false
  /// Data that arrived before the relay started.
  private var earlyData: [ByteBuffer] = []

  /// - Parameter side: The role of the peer on this channel.
  package init(_ side: WebSocketSide, of relay: any WebSocketRelay) {
    self.side = side
    self.relay = relay
  }

  // MARK: For the relay

  /// Starts to deliver data to the relay.
  package func start() {
    hasStarted = true
    for bytes in earlyData { relay?.read(bytes, at: side) }
    earlyData = []
    relay?.flush()
    if isPeerDisconnected { relay?.peerDisconnected(side) }
    // The channel to the server has `autoRead` off until now.
    context?.channel.setOption(.autoRead, value: true).whenFailure { _ in }
    resumeReading()
  }

  package var isWritable: Bool { context?.channel.isWritable ?? true }

  package func write(_ bytes: ByteBuffer) {
    if bytes.readableBytes > 0 { context?.write(wrapOutboundOut(bytes), promise: nil) }
  }

  package func flush() { context?.flush() }

  package func close() { context?.close(promise: nil) }

  /// Half-closes the channel once pending data is written, and closes it after `time` at the
  /// latest.
  package func closeWhenSent(within time: TimeAmount) {
    guard let context else { return }
    let channel = context.channel
    let timer = context.eventLoop.assumeIsolated().scheduleTask(in: time) {
      channel.close(promise: nil)
    }
    let sent = context.eventLoop.makePromise(of: Void.self)
    sent.futureResult.assumeIsolated().whenComplete { _ in
      // Let the peer close first, so that a reset cannot discard data that it has not read.
      channel.close(mode: .output, promise: nil)
    }
    channel.closeFuture.assumeIsolated().whenComplete { _ in timer.cancel() }
    context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: sent)
  }

  @discardableResult
  package func schedule(in time: TimeAmount, _ body: @escaping () -> Void) -> Scheduled<Void>? {
    context?.eventLoop.assumeIsolated().scheduleTask(in: time, body)
  }

  package func resumeReading() {
    guard hasPendingRead, hasStarted, relay?.canRead(from: side) == true else { return }
    hasPendingRead = false
    context?.read()
  }

  // MARK: Channel

  package func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  package func handlerRemoved(context: ChannelHandlerContext) {
    self.context = nil
    end()
    relay = nil
  }

  package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data)
    if hasStarted { relay?.read(bytes, at: side) } else { earlyData.append(bytes) }
  }

  package func channelReadComplete(context: ChannelHandlerContext) {
    relay?.flush()
    context.fireChannelReadComplete()
  }

  package func read(context: ChannelHandlerContext) {
    if hasStarted, relay?.canRead(from: side) == true {
      context.read()
    } else {
      hasPendingRead = true
    }
  }

  package func channelWritabilityChanged(context: ChannelHandlerContext) {
    relay?.writabilityChanged()
    context.fireChannelWritabilityChanged()
  }

  package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    // WebSocket has no half-close: the end of input means that the peer is gone.
    if case ChannelEvent.inputClosed = event { end() }
    context.fireUserInboundEventTriggered(event)
  }

  package func channelInactive(context: ChannelHandlerContext) {
    end()
    context.fireChannelInactive()
  }

  package func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if case ChannelError.outputClosed = error { return }
    context.close(promise: nil)
  }

  private func end() {
    guard !isPeerDisconnected else { return }
    isPeerDisconnected = true
    if hasStarted { relay?.peerDisconnected(side) }
    if side == .client { context?.close(promise: nil) }
  }
}
