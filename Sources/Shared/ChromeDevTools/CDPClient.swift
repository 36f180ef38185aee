package import JSON
package import NIOCore
package import WebSocket

/// A Chrome DevTools Protocol connection to a browser or to one of its pages
/// (https://chromedevtools.github.io/devtools-protocol/).
///
/// A target is the browser, a page or a worker, and a session is an attachment to one target. Any
/// number of tasks can send commands concurrently. The client does not reconnect: when the
/// connection ends, its sessions end and all pending commands fail.
package final class CDPClient: Sendable {
  private let configuration: CDPConfiguration
  private let socket: CDPSocket
  private let calls: PendingCalls
  private let hub = CDPEventHub()

  private init(_ configuration: CDPConfiguration, _ socket: CDPSocket) {
    self.configuration = configuration
    self.socket = socket
    calls = PendingCalls(limit: configuration.maximumPendingCalls)
  }

  /// Connects to a URL. Replies and events arrive only while ``run()`` is running.
  package static func connect(
    to url: WebSocketURL, configuration: CDPConfiguration = CDPConfiguration(),
    on group: any EventLoopGroup
  ) async throws(CDPError) -> CDPClient {
    do {
      let upgraded = try await WebSocketChannel.open(
        to: url, configuration: configuration.webSocket, on: group.next())
      return CDPClient(configuration, try await CDPSocket(upgraded, configuration: configuration))
    } catch {
      throw CDPError(connecting: error)
    }
  }

  // MARK: Commands

  /// Sends a command and returns its result.
  ///
  /// After a timeout or cancellation, the browser may still execute the command.
  ///
  /// - Parameters:
  ///   - session: The session to send it to. Nil sends it to the connection's own target.
  ///   - timeout: Overrides the configured call timeout.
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

  /// Like ``call(_:_:session:timeout:)``, but returns the result without copying it.
  package func reply(
    to method: String, _ params: JSONValue? = nil, session: String? = nil,
    timeout: Duration? = nil
  ) async throws(CDPError) -> JSONNode {
    if Task.isCancelled { throw CDPError(.cancelled, "\(method): cancelled") }
    let deadline = NIODeadline.now() + TimeAmount(timeout ?? configuration.callTimeout)
    let (id, call) = try calls.add(method, session: session)
    defer { calls.remove(id) }
    // If the connection has ended, the receive loop fails the call with the reason.
    socket.send(CDPMessage.command(id: id, method, params, session: session))
    return try await call.value(until: deadline, on: socket.eventLoop) { method }
  }

  var pendingCallCount: Int { calls.count }

  // MARK: Events

  /// Registers an event listener and returns its ID. It runs in the receive loop, so it must be
  /// fast.
  package func listen(
    to scope: CDPScope, _ receive: @escaping @Sendable (CDPEvent) -> Void,
    onEnd: @escaping @Sendable (CDPError) -> Void
  ) -> UInt64 {
    hub.add(.init(receive: receive, end: onEnd), to: scope)
  }

  package func stopListening(_ id: UInt64, to scope: CDPScope) {
    hub.remove(id, from: scope)
  }

  package var eventLoop: any EventLoop { socket.eventLoop }

  // MARK: Lifecycle

  /// Receives messages until the connection ends. Cancellation closes it. Call this once.
  ///
  /// - Returns: Why the connection ended. Pending commands fail with the same reason.
  @discardableResult
  package func run() async -> CDPError {
    let limits = configuration.jsonLimits
    let reason = await socket.run { bytes in
      self.receive(try CDPMessage(parsing: Array(bytes.readableBytesView), limits: limits))
    }
    calls.end(reason)
    hub.end(reason)
    return reason
  }

  private func receive(_ message: CDPMessage) {
    switch message {
    case .reply(let id, let result): calls.receive(id: id, result)
    case .event(let event):
      hub.publish(event)
      endSession(after: event)
    }
  }

  /// Fails the pending commands of a detached or crashed target, which may never get a reply.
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
}
