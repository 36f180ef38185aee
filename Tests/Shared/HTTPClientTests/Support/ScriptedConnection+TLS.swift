import NIOCore
import NIOSSL
import TestSupport

extension ScriptedConnection {
  /// Sends FIN without TLS's `close_notify`.
  func cut() async throws {
    let channel = channel
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.context(handlerType: NIOSSLServerHandler.self)
        .close(promise: nil)
    }.get()
  }

  /// Discards the client's further input below TLS, so that its `close_notify` is ignored.
  ///
  /// - Returns: A signal that fires when the client sends something or closes.
  func ignoreClient() async throws -> Signal {
    let (channel, isReceived) = (channel, Signal())
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.addHandler(InputDiscarder(isReceived), position: .first)
    }.get()
    return isReceived
  }
}

private final class InputDiscarder: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let isReceived: Signal

  init(_ isReceived: Signal) { self.isReceived = isReceived }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) { isReceived.send() }

  func channelInactive(context: ChannelHandlerContext) {
    isReceived.send()
    context.fireChannelInactive()
  }
}
