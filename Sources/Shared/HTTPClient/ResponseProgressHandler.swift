import NIOCore

/// Tells an HTTP client connection whether the response has begun to arrive, and whether the server
/// closed cleanly. The first rules out a retry; the second shows that a body without a length is
/// complete.
///
/// A clean close is a TCP FIN, or with TLS a `close_notify` alert (RFC 8446, section 6.1). A
/// connection that is reset or truncated on the way has neither.
final class ResponseProgressHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  /// The handler next to the socket, which measures how much of the request reached the server.
  private let socket: SocketProgressHandler
  /// Whether response bytes have arrived. The connection resets it for each request.
  var hasReceivedBytes = false
  private(set) var wasClosedCleanly = false

  init(_ socket: SocketProgressHandler) { self.socket = socket }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    hasReceivedBytes = true
    context.fireChannelRead(data)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case ChannelEvent.inputClosed = event else {
      return context.fireUserInboundEventTriggered(event)
    }
    wasClosedCleanly = true
    socket.recordPeerClose()
    // A half-closed connection is of no further use.
    context.close(promise: nil)
  }
}
