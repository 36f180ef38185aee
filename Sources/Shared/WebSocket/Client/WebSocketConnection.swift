package import NIOCore

/// A client connection to a WebSocket server (RFC 6455), without extensions.
///
/// Any number of tasks can send and receive whole messages, with backpressure in both directions.
/// The connection closes on ``close(_:)``, on ``abort()``, and when it is deallocated.
package final class WebSocketConnection: Sendable {
  package let url: WebSocketURL
  /// The subprotocol that the server selected.
  package let subprotocol: String?
  private let channel: any Channel
  private let handler: NIOLoopBound<WebSocketConnectionHandler>
  private let inbox: WebSocketInbox

  /// Connects within the configured timeout. Cancellation ends the attempt.
  package static func connect(
    to url: WebSocketURL, configuration: WebSocketConfiguration = WebSocketConfiguration(),
    on group: any EventLoopGroup
  ) async throws(WebSocketError) -> WebSocketConnection {
    try await WebSocketConnector.connect(
      to: url, configuration, on: group.next(), waterMarks: .init(low: 64 << 10, high: 256 << 10)
    ) { try WebSocketConnection($0, url: url, configuration: configuration) }
  }

  /// Takes over an upgraded channel. Must be called on its event loop.
  private init(
    _ upgraded: WebSocketChannel, url: WebSocketURL, configuration: WebSocketConfiguration
  ) throws {
    let eventLoop = upgraded.channel.eventLoop
    let inbox = WebSocketInbox(configuration)
    let handler = NIOLoopBound(
      WebSocketConnectionHandler(url: url, configuration: configuration, inbox: inbox),
      eventLoop: eventLoop)
    inbox.onResume { eventLoop.execute { handler.value.resumeReading() } }
    self.url = url
    self.inbox = inbox
    self.handler = handler
    subprotocol = upgraded.subprotocol
    channel = upgraded.channel
    try upgraded.install(handler.value.makePipeline())
  }

  deinit { channel.close(promise: nil) }

  package var eventLoop: any EventLoop { channel.eventLoop }

  /// The code and reason of the peer's close frame, or nil if none has arrived.
  package var closeStatus: WebSocketCloseStatus? { inbox.closure }

  /// Returns the next message. Each message goes to one caller.
  ///
  /// - Returns: Nil once this side has closed the connection, or the peer has closed it normally.
  /// - Throws: The error that ended the connection, on every call. Cancellation throws `cancelled`,
  ///   loses no message and leaves the connection open.
  package func receive() async throws(WebSocketError) -> WebSocketMessage? {
    try await inbox.take(address: url.description).get()
  }

  /// Sends a message, and returns when it is written and there is room for the next one.
  ///
  /// After a timeout or cancellation, the message is either dropped or sent completely.
  ///
  /// - Parameter timeout: The time limit for this message, in addition to the stall timeout.
  package func send(
    _ message: WebSocketMessage, timeout: Duration? = nil
  ) async throws(WebSocketError) {
    if Task.isCancelled {
      throw WebSocketError(.cancelled, address: url.description, "cancelled while sending")
    }
    let (eventLoop, handler) = (eventLoop, handler)
    let sent = eventLoop.makePromise(of: Void.self)
    eventLoop.execute { handler.value.send(message, promise: sent) }
    let timer = timeout.map { timeout in
      eventLoop.scheduleTask(in: TimeAmount(max(timeout, .zero))) {
        handler.value.cancelSend(sent, .timedOut, "a message was not sent within \(timeout)")
      }
    }
    defer { timer?.cancel() }
    do {
      try await withTaskCancellationHandler {
        try await sent.futureResult.get()
      } onCancel: {
        eventLoop.execute { handler.value.cancelSend(sent, .cancelled, "cancelled while sending") }
      }
    } catch {
      throw WebSocketError(error, kind: .lost, url: url)
    }
  }

  /// Sends a close frame after the queued messages, and waits up to the close timeout for the
  /// peer's. Messages that arrive in between are dropped.
  ///
  /// Cancellation aborts the connection. Does nothing if the connection has already ended.
  package func close(_ closure: WebSocketCloseStatus = .normal) async {
    eventLoop.execute { [handler] in handler.value.close(closure) }
    await withTaskCancellationHandler {
      try? await channel.closeFuture.get()
    } onCancel: {
      abort()
    }
  }

  /// Closes the connection immediately, without a close frame.
  package func abort() {
    eventLoop.execute { [handler] in handler.value.abort(.ended, "the connection was aborted") }
  }
}
