package import NIOCore

extension WebSocketConnection {
  /// Connects, within the time that the configuration gives. Cancellation ends the attempt.
  package static func connect(
    to url: WebSocketURL, configuration: WebSocketConfiguration = WebSocketConfiguration(),
    on group: any EventLoopGroup
  ) async throws(WebSocketError) -> WebSocketConnection {
    try await WebSocketConnector.connect(
      to: url, configuration, on: group.next(), waterMarks: .init(low: 64 << 10, high: 256 << 10)
    ) { ready in
      WebSocketChannelHandler(
        url: url, configuration: configuration, inbox: WebSocketInbox(configuration), ready: ready)
    }
  }
}
