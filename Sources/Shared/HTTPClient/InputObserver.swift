import NIOCore

/// Records whether any response bytes arrived, and whether the server closed the connection
/// cleanly.
///
/// A clean close is a TCP FIN, or with TLS a `close_notify` alert (RFC 8446, section 6.1). A
/// connection that is reset or truncated on the way has neither.
final class InputObserver: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let socket: SocketProgressHandler
  /// Whether bytes have arrived since this was last reset.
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
    // A half-closed connection is of no further use.
    context.close(promise: nil)
  }
}
