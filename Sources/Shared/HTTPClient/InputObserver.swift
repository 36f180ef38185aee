import NIOCore

/// Between the bytes of a connection and what they mean: whether there were any, and whether their end
/// is one that the server wanted.
///
/// Without TLS that is the end of TCP's stream (FIN), with it an alert (RFC 8446, section 6.1).
/// Neither comes from a connection that is reset, or that somebody on the way cuts.
final class InputObserver: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let socket: SocketProgressHandler
  /// Whether something came since this was last set to false.
  var hasReceived = false
  private(set) var hasEnded = false

  init(_ socket: SocketProgressHandler) { self.socket = socket }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    hasReceived = true
    context.fireChannelRead(data)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case ChannelEvent.inputClosed = event else {
      return context.fireUserInboundEventTriggered(event)
    }
    hasEnded = true
    socket.recordPeerClose()
    // Nobody sends to a server that has gone.
    context.close(promise: nil)
  }
}
