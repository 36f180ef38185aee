import NIOCore
import NIOPosix

/// Runs a server that echoes its input, and sends "bye" after a half-close.
///
/// - Parameter response: A fixed response to send instead of the echo.
func withEchoServer<Result>(
  host: String = "127.0.0.2", response: String? = nil, _ body: (_ port: Int) async throws -> Result
) async throws -> Result {
  let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
    .childChannelOption(.allowRemoteHalfClosure, value: true)
    .childChannelInitializer { channel in
      channel.eventLoop.makeCompletedFuture {
        try channel.pipeline.syncOperations.addHandler(Echo(response))
      }
    }
    .bind(host: host, port: 0).get()
  do {
    let result = try await body(listener.localAddress?.port ?? 0)
    try await listener.close()
    return result
  } catch {
    try await listener.close()
    throw error
  }
}

private final class Echo: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let response: String?

  init(_ response: String?) { self.response = response }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = response.map { ByteBuffer(string: $0) } ?? unwrapInboundIn(data)
    context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case ChannelEvent.inputClosed = event else { return }
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "bye")), promise: nil)
    context.close(mode: .output, promise: nil)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
