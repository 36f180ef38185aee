package import NIOCore

/// A connection that is open, for somebody who passes its frames on as they are.
package struct WebSocketChannel: Sendable {
  package let channel: any Channel
  /// What the server has chosen of those that it was offered.
  package let subprotocol: String?
  private let opening: NIOLoopBound<WebSocketOpeningHandler>

  init(channel: any Channel, subprotocol: String?, opening: WebSocketOpeningHandler) {
    self.channel = channel
    self.subprotocol = subprotocol
    self.opening = NIOLoopBound(opening, eventLoop: channel.eventLoop)
  }

  /// Connects, within the time that the configuration gives; of it, only what is about connecting
  /// counts. Cancellation ends the attempt.
  ///
  /// - Returns: a channel that reads nothing until it is told to. It has to be handed on or closed.
  package static func open(
    to url: WebSocketURL, configuration: WebSocketConfiguration = WebSocketConfiguration(),
    on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    try await WebSocketConnector.connect(
      to: url, configuration, on: eventLoop, waterMarks: .init(low: 128 << 10, high: 512 << 10)
    ) { ready in
      WebSocketOpeningHandler(to: url, configuration, ready)
    }
  }

  /// From now on the channel belongs to `handler`, which gets all bytes from the first frame on.
  /// Only on the event loop.
  ///
  /// - Throws: if the connection has ended meanwhile.
  package func hand(to handler: any ChannelHandler) throws {
    guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
    let pipeline = channel.pipeline.syncOperations
    try pipeline.addHandler(handler)
    pipeline.removeHandler(opening.value, promise: nil)
  }

  package func close() { channel.close(promise: nil) }
}
