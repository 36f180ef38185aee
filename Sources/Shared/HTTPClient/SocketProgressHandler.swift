import Core
import NIOCore

/// Determines how many of the sent bytes the server had received when it closed the connection.
///
/// A request can cross with the server's close of an idle connection. To the client this looks the
/// same as a server that crashed while processing the request. However, the server's FIN segment
/// carries an acknowledgement number (RFC 9293, section 3.4), so bytes that are still
/// unacknowledged had not arrived when the server closed. This also holds behind a proxy: what did
/// not reach the proxy did not reach the server.
///
/// A reset gives no such information, because the kernel ignores its acknowledgement number.
final class SocketProgressHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let isBelowTLS: Bool
  private var context: ChannelHandlerContext?
  /// The bytes written so far, after encryption.
  private(set) var writtenBytes = 0
  /// The bytes that the server had received when it closed; `nil` if it has not, or that is
  /// unknown.
  private(set) var deliveredBytes: Int?

  init(isBelowTLS: Bool) { self.isBelowTLS = isBelowTLS }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    writtenBytes += unwrapOutboundIn(data).readableBytes
    context.write(data, promise: promise)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case ChannelEvent.inputClosed = event else {
      return context.fireUserInboundEventTriggered(event)
    }
    recordPeerClose()
    // With TLS, a FIN before `close_notify` is a truncation and not a clean close.
    if isBelowTLS {
      context.close(promise: nil)
    } else {
      context.fireUserInboundEventTriggered(event)
    }
  }

  /// Requests a read, past the handlers above, none of which holds one back.
  func read() { context?.read() }

  /// Closes the socket without waiting for the handlers above.
  func close() { context?.close(promise: nil) }

  /// Records that the server has just closed its side. Only the first call counts.
  func recordPeerClose() {
    guard deliveredBytes == nil, let unacknowledged = context?.channel.unacknowledgedBytes else {
      return
    }
    deliveredBytes = writtenBytes - unacknowledged
  }
}
