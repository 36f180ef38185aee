package import NIOCore

/// A connection to a WebSocket server (RFC 6455), without extensions.
///
/// Messages are sent and received whole, by any number of tasks. It reads no faster than messages
/// are taken and sends no faster than the other side takes them. It closes with ``close(_:)``, with
/// ``abort()``, and when it is forgotten.
package final class WebSocketConnection: Sendable {
  package let url: WebSocketURL
  /// Of those offered the one that the server has chosen.
  package let subprotocol: String?
  private let channel: any Channel
  private let handler: NIOLoopBound<WebSocketChannelHandler>
  private let inbox: WebSocketInbox

  init(
    url: WebSocketURL, subprotocol: String?, channel: any Channel,
    handler: NIOLoopBound<WebSocketChannelHandler>, inbox: WebSocketInbox
  ) {
    self.url = url
    self.subprotocol = subprotocol
    self.channel = channel
    self.handler = handler
    self.inbox = inbox
  }

  deinit { channel.close(promise: nil) }

  /// Whose thread it lives on.
  package var eventLoop: any EventLoop { channel.eventLoop }

  /// What the other side has said as it closed; nil if it has not, or without a word.
  package var closure: WebSocketClosure? { inbox.closure }

  // MARK: Messages

  /// The next message. Each goes to one task.
  ///
  /// - Returns: nil once the connection was closed in order: by this side, or by the other side
  ///   because all was said (``WebSocketClosure/isOrderly``).
  /// - Throws: what else has ended the connection, again for each call. `cancelled` when the task
  ///   is cancelled: no message is lost by that, and the connection goes on.
  package func receive() async throws(WebSocketError) -> WebSocketMessage? {
    try await inbox.take(address: url.description).get()
  }

  /// Sends a message; returns when the last of it is on its way and there is room for the next.
  ///
  /// Given up, by time-out or cancellation, it is not sent, or if it has begun, it is sent to its
  /// end without anybody waiting for that.
  ///
  /// - Parameter timeout: for this message; without one, the connection's limits are all there is.
  package func send(
    _ message: WebSocketMessage, timeout: Duration? = nil
  ) async throws(WebSocketError) {
    let outgoing = OutgoingMessage(message)
    let eventLoop = channel.eventLoop
    let handler = handler
    eventLoop.execute { handler.value.submit(outgoing) }
    let address = url.description
    let giveUp: @Sendable (WebSocketError) -> Void = { error in
      outgoing.finish(.failure(error))
      eventLoop.execute { handler.value.withdraw(outgoing) }
    }
    let timer = timeout.map { timeout in
      eventLoop.scheduleTask(in: TimeAmount(timeout)) {
        giveUp(
          WebSocketError(.timedOut, address: address, "a message was not sent within \(timeout)"))
      }
    }
    defer { timer?.cancel() }
    try await outgoing.outcome {
      giveUp(WebSocketError(.cancelled, address: address, "cancelled while sending"))
    }.get()
  }

  // MARK: The end

  /// Says goodbye behind what is being sent and waits for the other side to do the same, for no
  /// longer than the configuration allows. Messages that come meanwhile are dropped.
  ///
  /// Cancellation makes it an ``abort()``. Does nothing if the connection has ended.
  package func close(_ closure: WebSocketClosure = .normal) async {
    let handler = handler
    channel.eventLoop.execute { handler.value.close(closure) }
    await withTaskCancellationHandler {
      try? await channel.closeFuture.get()
    } onCancel: {
      abort()
    }
  }

  /// Ends the connection at once and without a word.
  package func abort() {
    let handler = handler
    channel.eventLoop.execute {
      handler.value.fail(handler.value.error(.ended, "the connection was given up"))
    }
  }
}

/// Runs `body` with a connection, and closes it after that: in order if `body` returns, at once if
/// it throws or the task is cancelled.
package func withWebSocketConnection<Result: Sendable>(
  to url: WebSocketURL, configuration: WebSocketConfiguration = WebSocketConfiguration(),
  on group: any EventLoopGroup,
  _ body: (WebSocketConnection) async throws -> Result
) async throws -> Result {
  let connection = try await WebSocketConnection.connect(
    to: url, configuration: configuration, on: group)
  do {
    let result = try await body(connection)
    await connection.close()
    return result
  } catch {
    connection.abort()
    throw error
  }
}
