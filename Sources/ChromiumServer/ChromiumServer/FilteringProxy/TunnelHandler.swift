import NIOCore

/// One end of a TCP tunnel. It writes what it reads to the other end, with backpressure. Both ends
/// run on one event loop.
final class TunnelHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private var other: TunnelHandler?
  private var context: ChannelHandlerContext?
  /// A read that waits until the other end is writable.
  private var hasPendingRead = false

  static func pair() -> (TunnelHandler, TunnelHandler) {
    let (left, right) = (TunnelHandler(), TunnelHandler())
    (left.other, right.other) = (right, left)
    return (left, right)
  }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  func handlerRemoved(context: ChannelHandlerContext) {
    self.context = nil
    // Also covers a channel that closed before the tunnel was complete.
    other?.context?.close(promise: nil)
    other = nil
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard let context = other?.context else { return }
    context.write(wrapOutboundOut(unwrapInboundIn(data)), promise: nil)
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    other?.context?.flush()
    context.fireChannelReadComplete()
  }

  func read(context: ChannelHandlerContext) {
    if other?.context?.channel.isWritable == true {
      context.read()
    } else {
      hasPendingRead = true
    }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { other?.resumeReading() }
    context.fireChannelWritabilityChanged()
  }

  private func resumeReading() {
    guard hasPendingRead else { return }
    hasPendingRead = false
    context?.read()
  }

  /// Propagates a half-close. The other direction stays open.
  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case ChannelEvent.inputClosed = event {
      // Pending writes are flushed first.
      other?.context?.close(mode: .output, promise: nil)
    }
    context.fireUserInboundEventTriggered(event)
  }

  func channelInactive(context: ChannelHandlerContext) {
    other?.context?.close(promise: nil)
    context.fireChannelInactive()
  }

  /// Closes the channel after an error such as a connection reset.
  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // Expected after a half-close.
    if case ChannelError.outputClosed = error { return }
    context.close(promise: nil)
  }
}
