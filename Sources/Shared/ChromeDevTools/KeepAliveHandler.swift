import NIOCore
import WebSocket

/// Sends a ping when an `IdleStateHandler` reports silence, and fires an error if the silence lasts
/// until the next report.
///
/// It sits in front of the frame decoder, so that a part of a large message counts as a response.
final class KeepAliveHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private var isAwaitingPong = false

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    isAwaitingPong = false
    context.fireChannelRead(data)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard event is IdleStateHandler.IdleStateEvent else {
      return context.fireUserInboundEventTriggered(event)
    }
    if isAwaitingPong {
      context.fireErrorCaught(CDPError(.closed(code: nil), "the browser did not respond to a ping"))
      // The receive loop may be waiting to write, and would not see the error.
      context.close(promise: nil)
    } else {
      isAwaitingPong = true
      context.writeAndFlush(wrapOutboundOut(.webSocketPing(sentBy: .client)), promise: nil)
    }
  }
}
