package import JSON
package import NIOCore
package import WebSocket

/// A connection to a browser, or to one of its pages, that speaks the Chrome DevTools Protocol
/// (https://chromedevtools.github.io/devtools-protocol/).
///
/// Any number of tasks send commands, without waiting for each other's replies. It does not connect
/// again: what a connection has made, sessions say, ends with it. All that wait are then told why.
package final class CDPClient: Sendable {
  package let url: WebSocketURL
  let configuration: CDPConfiguration
  private let socket: WebSocketConnection
  private let calls: PendingCalls
  private let hub = CDPEventHub()

  private init(
    _ url: WebSocketURL, _ configuration: CDPConfiguration, _ socket: WebSocketConnection
  ) {
    self.url = url
    self.configuration = configuration
    self.socket = socket
    calls = PendingCalls(limit: configuration.maximumPendingCalls)
  }

  /// Connects. Nothing is received before ``run()`` is called.
  package static func connect(
    to url: WebSocketURL, configuration: CDPConfiguration = CDPConfiguration(),
    on group: any EventLoopGroup
  ) async throws(CDPError) -> CDPClient {
    do throws(WebSocketError) {
      let socket = try await WebSocketConnection.connect(
        to: url, configuration: configuration.webSocket, on: group)
      return CDPClient(url, configuration, socket)
    } catch {
      throw CDPError(connecting: error)
    }
  }

  // MARK: Commands

  /// Sends a command and returns its result.
  ///
  /// Given up, by time-out or cancellation, the command may be done all the same; its reply is
  /// dropped.
  ///
  /// - Parameters:
  ///   - session: whose target it is for; nil for what the connection leads to.
  ///   - timeout: in place of that of the configuration.
  package func call(
    _ method: String, _ params: JSONValue? = nil, session: String? = nil,
    timeout: Duration? = nil
  ) async throws(CDPError) -> JSONValue {
    let result = try await reply(to: method, params, session: session, timeout: timeout)
    do throws(JSONError) {
      return try JSONValue(result)
    } catch {
      throw CDPError(.malformed, "\(method): cannot read the result", cause: error)
    }
  }

  /// Like ``call(_:_:session:timeout:)``, with a result that is read where it lies: for large ones.
  package func reply(
    to method: String, _ params: JSONValue? = nil, session: String? = nil,
    timeout: Duration? = nil
  ) async throws(CDPError) -> JSONNode {
    let timeout = timeout ?? configuration.callTimeout
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    let (id, call) = try calls.add(method, session: session)
    defer { calls.remove(id) }
    let command = CDPMessage.command(id: id, method, params, session: session)
    do throws(WebSocketError) {
      try await socket.send(.text(ByteBuffer(bytes: command)), timeout: timeout)
    } catch {
      // If the connection has ended, the reader knows more of that.
      guard error.isConnectionEnd else { throw CDPError(sending: method, error) }
    }
    return try await call.value(until: deadline, on: socket.eventLoop) { method }
  }

  /// Commands that wait for their replies.
  var pendingCallCount: Int { calls.count }

  // MARK: Events

  /// Has each event told to `receive` by the reader itself, which waits for it: it has to be short.
  func listen(
    to scope: CDPScope, _ receive: @escaping @Sendable (CDPEvent) -> Void,
    onEnd: @escaping @Sendable (CDPError) -> Void
  ) -> UInt64 {
    hub.add(.init(receive: receive, end: onEnd), to: scope)
  }

  func stopListening(_ id: UInt64, to scope: CDPScope) {
    hub.remove(id, from: scope)
  }

  var eventLoop: any EventLoop { socket.eventLoop }

  // MARK: The connection's life

  /// Receives until the connection ends, however it ends, or the task is cancelled: that ends it.
  /// Call it once.
  ///
  /// - Returns: why it has ended, as all that waited were told.
  @discardableResult
  package func run() async -> CDPError {
    let reason = await receive()
    socket.abort()
    calls.end(reason)
    hub.end(reason)
    return reason
  }

  private func receive() async -> CDPError {
    do {
      while let message = try await socket.receive() {
        receive(try CDPMessage(parsing: Array(message.bytes.readableBytesView), limits: limits))
      }
      let closure = socket.closure
      return CDPError(
        .closed(code: closure?.code),
        closure.map { "the browser closed the connection: \($0)" } ?? "the connection was closed")
    } catch let error as CDPError {
      return error
    } catch {
      return CDPError(ending: error, socket.closure)
    }
  }

  private var limits: JSONDocument.Limits { configuration.jsonLimits }

  private func receive(_ message: CDPMessage) {
    switch message {
    case .reply(let id, let result): calls.receive(id: id, result)
    case .event(let event):
      hub.publish(event)
      endSession(after: event)
    }
  }

  /// Commands to a target that is gone may never be answered.
  private func endSession(after event: CDPEvent) {
    switch event.method {
    case "Target.detachedFromTarget":
      guard let session = event["sessionId"]?.string else { return }
      let reason = "the target was closed or detached from"
      calls.endSession(session, .sessionEnded, reason)
      hub.endSession(session, CDPError(.sessionEnded, reason))
    case "Inspector.targetCrashed":
      guard let session = event.session else { return }
      calls.endSession(session, .crashed, "the page has crashed")
    default: break
    }
  }

  /// Says goodbye and waits for the end of the connection.
  package func close() async {
    await socket.close()
  }
}
