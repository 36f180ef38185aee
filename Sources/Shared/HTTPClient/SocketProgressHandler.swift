import Core
import NIOCore

/// Next to the socket: knows at the end of a connection how much the server has got of what was sent.
///
/// A server that closes an idle connection and a request that is just on its way miss each other. The
/// client sees no more than the end of the connection, as from a server that died at work. But the
/// segment of TCP that ends the server's side says also up to where it has received, as all do
/// (RFC 9293, section 3.4): what the kernel still holds unacknowledged then, the server did not have
/// when it said goodbye. Behind a proxy that is no less true: what has not reached the proxy has not
/// reached who is behind it.
///
/// A reset says nothing of the kind: the kernel does not take its acknowledgement.
final class SocketProgressHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let isBelowTLS: Bool
  private var context: ChannelHandlerContext?
  /// All that was sent so far, in bytes; with TLS as it is encrypted.
  private(set) var written = 0
  /// How much of that the server had got when it ended its side; nil: it has not, or nobody knows.
  private(set) var received: Int?

  init(isBelowTLS: Bool) { self.isBelowTLS = isBelowTLS }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    written += unwrapOutboundIn(data).readableBytes
    context.write(data, promise: promise)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case ChannelEvent.inputClosed = event else {
      return context.fireUserInboundEventTriggered(event)
    }
    recordPeerClose()
    // TLS has an end of its own; this one comes before it, and is none.
    if isBelowTLS {
      context.close(promise: nil)
    } else {
      context.fireUserInboundEventTriggered(event)
    }
  }

  /// Closes the socket at once, whatever the handlers above still wait for.
  func close() { context?.close(promise: nil) }

  /// The server has ended its side just now. Only the first call counts.
  func recordPeerClose() {
    guard received == nil, let unacknowledged = context?.channel.unacknowledgedBytes else { return }
    received = written - unacknowledged
  }
}
