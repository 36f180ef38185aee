import LocalServers
import NIOCore
import NIOPosix
import TestSupport

@testable import WebSocket

extension WebSocketConfiguration {
  /// A configuration whose timeouts fire only if a test shortens them.
  static var longTimeouts: WebSocketConfiguration {
    var configuration = WebSocketConfiguration()
    configuration.connectTimeout = .seconds(3600)
    configuration.keepAliveInterval = .seconds(3600)
    configuration.stallTimeout = .seconds(3600)
    configuration.closeTimeout = .seconds(60)
    return configuration
  }
}

/// Runs `body` with a connection to a server that does what `script` says.
func withConnection<Result: Sendable>(
  _ configuration: WebSocketConfiguration = .longTimeouts,
  script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
  _ body: @escaping @Sendable (WebSocketConnection) async throws -> Result
) async throws -> Result {
  try await withDeadline(.seconds(120), "the test ends") {
    try await withScriptedServer(script) { port in
      try await withWebSocketConnection(
        to: WebSocketURL(host: "127.0.0.1", port: port), configuration: configuration,
        on: MultiThreadedEventLoopGroup.singleton, body)
    }
  }
}

/// Echoes frames until the client closes the connection.
@Sendable func echo(_ peer: ScriptedConnection) async throws {
  try await peer.acceptWebSocket()
  while let frame = try await peer.readFrame() {
    switch frame.opcode {
    case .close: return try await peer.send(.close, frame.payload)
    case .ping: try await peer.send(.pong, frame.payload)
    case .pong: break
    default: try await peer.send(frame.opcode, frame.payload, isFinal: frame.isFinal)
    }
  }
}

/// Returns the `WebSocketError` that `body` throws, if any.
func webSocketError(_ body: () async throws -> Void) async -> WebSocketError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? WebSocketError
  }
}

/// Runs `body` with a connection, then closes it. If `body` throws, the connection is aborted.
func withWebSocketConnection<Result: Sendable>(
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
