import NIOCore
import NIOHTTP1

extension HTTPConnectionHandler {
  /// Answers with 101 and leaves the channel to others.
  func upgrade(_ head: HTTPAnswerHead, to handlers: [any ChannelHandler]) throws {
    guard case .awaited = outbound, case .open = inbound, isUpgrade, skipBody(), !isClosed,
      let context
    else { throw HTTPFault.closed }
    isLast = true
    outbound = .closing
    timer?.cancel()
    timer = nil
    var bytes = head.bytes
    bytes.writeStaticString("connection: upgrade\r\n\r\n")
    context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    let pipeline = context.pipeline.syncOperations
    let decoder = try pipeline.context(handlerType: ByteToMessageHandler<HTTPRequestDecoder>.self)
    let meter = try pipeline.context(handlerType: HTTPHeadMeterHandler.self)
    try pipeline.addHandlers(handlers)
    pipeline.removeHandler(context: meter, promise: nil)
    pipeline.removeHandler(context: context, promise: nil)
    // Last of all, and a moment later: it hands on what came behind the request.
    let channel = channel
    pipeline.removeHandler(context: decoder).whenComplete { _ in
      channel.pipeline.fireChannelReadComplete()
    }
    if isReadHeld { channel.read() }
  }
}
