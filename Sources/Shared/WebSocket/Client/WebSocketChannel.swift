package import NIOCore

/// A client channel that has completed the handshake and has no frame codec.
package struct WebSocketChannel: Sendable {
  package let channel: any Channel
  /// The subprotocol that the server selected.
  package let subprotocol: String?
  private let handshake: NIOLoopBound<WebSocketHandshakeHandler>

  init(channel: any Channel, subprotocol: String?, handshake: WebSocketHandshakeHandler) {
    self.channel = channel
    self.subprotocol = subprotocol
    self.handshake = NIOLoopBound(handshake, eventLoop: channel.eventLoop)
  }

  /// Connects within the configured timeout. Cancellation ends the attempt.
  ///
  /// - Returns: A channel with `autoRead` turned off. The caller must hand it over or close it.
  package static func open(
    to url: WebSocketURL, configuration: WebSocketConfiguration = WebSocketConfiguration(),
    on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    try await WebSocketConnector.connect(to: url, configuration, on: eventLoop)
  }

  /// Hands the channel over to `handlers`, in pipeline order. They receive every byte from the
  /// first frame on. Must be called on the channel's event loop.
  ///
  /// - Throws: `ChannelError.ioOnClosedChannel` if the connection has already ended.
  package func handOver(to handlers: any ChannelHandler...) throws {
    guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
    let pipeline = channel.pipeline.syncOperations
    // Not at the end of the pipeline: the HTTP decoder stays there until the next event loop tick.
    for handler in handlers.reversed() {
      try pipeline.addHandler(handler, position: .after(handshake.value))
    }
    pipeline.removeHandler(handshake.value, promise: nil)
  }

  package func close() { channel.close(promise: nil) }
}
