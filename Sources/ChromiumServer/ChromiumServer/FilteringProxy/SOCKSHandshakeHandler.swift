import NIOCore
import NIOSOCKS

/// Reads a client's SOCKS 5 greeting and request (RFC 1928) with NIOSOCKS.
///
/// After a valid `CONNECT` request, it replaces itself and the codec with another handler, which
/// receives any bytes that followed the request.
final class SOCKSHandshakeHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ClientMessage
  typealias OutboundOut = ServerMessage

  private let codec = SOCKSServerHandshakeHandler()
  private let timeout: TimeAmount
  private let makeSuccessor: (SOCKSDestination) -> any ChannelHandler
  private var timer: Scheduled<Void>?

  /// - Parameter timeout: The time limit for the greeting and the request together.
  init(timeout: TimeAmount, makeSuccessor: @escaping (SOCKSDestination) -> any ChannelHandler) {
    self.timeout = timeout
    self.makeSuccessor = makeSuccessor
  }

  /// Adds the codec and this handler to a pipeline.
  func install(in pipeline: ChannelPipeline.SynchronousOperations) throws {
    try pipeline.addHandler(codec)
    try pipeline.addHandler(self)
  }

  func handlerAdded(context: ChannelHandlerContext) {
    let channel = context.channel
    timer = context.eventLoop.scheduleTask(in: timeout) { channel.close(promise: nil) }
  }

  func handlerRemoved(context: ChannelHandlerContext) { timer?.cancel() }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    // When the channel closes, the codec passes on its leftover bytes, which are not a message.
    guard context.channel.isActive else { return }
    let pipeline = context.pipeline.syncOperations
    switch unwrapInboundIn(data) {
    case .greeting(let greeting):
      let isSupported = greeting.methods.contains(.noneRequired)
      let method = SelectedAuthenticationMethod(
        method: isSupported ? .noneRequired : .noneAcceptable)
      context.writeAndFlush(wrapOutboundOut(.selectedAuthenticationMethod(method)), promise: nil)
      guard isSupported else { return context.close(promise: nil) }
      // The codec decodes one message per read, and the request may be in its buffer already.
      pipeline.fireChannelRead(NIOAny(ByteBuffer()))
    case .request(let request):
      guard request.command == .connect else { return reject(.commandUnsupported, context) }
      guard let destination = SOCKSDestination(request.addressType),
        (try? pipeline.addHandler(makeSuccessor(destination))) != nil
      else { return reject(.serverFailure, context) }
      pipeline.removeHandler(self, promise: nil)
      pipeline.removeHandler(codec, promise: nil)
    case .authenticationData: context.close(promise: nil)
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case ChannelEvent.inputClosed = event { context.close(promise: nil) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    reject(error is SOCKSError.InvalidAddressType ? .addressUnsupported : .serverFailure, context)
  }

  private func reject(_ reply: SOCKSServerReply, _ context: ChannelHandlerContext) {
    // Bypasses the codec, which accepts no writes after a decoding error.
    let codecContext = try? context.pipeline.syncOperations.context(handler: codec)
    codecContext?.writeAndFlush(NIOAny(reply.bytes), promise: nil)
    context.close(promise: nil)
  }
}

extension SOCKSServerReply {
  /// The encoded reply (RFC 1928, section 6). The bound address is always `0.0.0.0:0`.
  var bytes: ByteBuffer { ByteBuffer(bytes: [5, value, 0, 1, 0, 0, 0, 0, 0, 0]) }
}
