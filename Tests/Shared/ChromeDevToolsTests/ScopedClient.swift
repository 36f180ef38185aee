import ChromeDevTools
import DevToolsTestSupport
import LocalServers
import NIOCore
import NIOPosix
import TestSupport
import WebSocket

/// Runs `body` with a client that is connected, and closes it after that.
func withCDPClient<Result: Sendable>(
  to url: WebSocketURL, configuration: CDPConfiguration = CDPConfiguration(),
  on group: any EventLoopGroup, _ body: (CDPClient) async throws -> Result
) async throws -> Result {
  let client = try await CDPClient.connect(to: url, configuration: configuration, on: group)
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { await client.run() }
    // Cancelling the receive loop closes the connection.
    defer { group.cancelAll() }
    return try await body(client)
  }
}

/// Runs `body` with a client of a browser that does what `script` says.
func withScriptedBrowser<Result: Sendable>(
  _ configuration: CDPConfiguration = testConfiguration,
  _ script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
  _ body: @escaping @Sendable (CDPClient) async throws -> Result
) async throws -> Result {
  try await withDeadline(.seconds(60), "the test ends") {
    try await withScriptedServer { peer in
      try await peer.acceptWebSocket()
      try await script(peer)
    } _: { port in
      try await withCDPClient(
        to: WebSocketURL(host: "127.0.0.1", port: port), configuration: configuration,
        on: MultiThreadedEventLoopGroup.singleton, body)
    }
  }
}
