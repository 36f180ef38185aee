import JSON
import LocalServers
import NIOPosix
import TestSupport
import WebSocket

@testable import ChromeDevTools

/// Client settings whose timeouts are too long to fire on a busy machine.
var testConfiguration: CDPConfiguration {
  var configuration = CDPConfiguration()
  configuration.callTimeout = .seconds(120)
  configuration.webSocket.connectTimeout = .seconds(120)
  return configuration
}

/// A command as a scripted browser receives it.
struct Command: Sendable {
  let id: Int
  let method: String
  let session: String?
  let params: JSONValue?
}

extension ScriptedConnection {
  /// The next command; nil once the client has left.
  func readCommand() async throws -> Command? {
    guard let text = try await readText() else { return nil }
    let value = try JSONValue(parsing: text)
    return Command(
      id: value["id"]?.integer ?? -1, method: value["method"]?.string ?? "",
      session: value["sessionId"]?.string, params: value["params"])
  }

  func reply(to command: Command, _ result: String = "{}") async throws {
    try await sendText(#"{"id":\#(command.id),"result":\#(result)}"#)
  }

  func event(_ method: String, session: String? = nil, _ params: String = "{}") async throws {
    let session = session.map { #","sessionId":"\#($0)""# } ?? ""
    try await sendText(#"{"method":"\#(method)","params":\#(params)\#(session)}"#)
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

/// Returns the `CDPError` that `body` throws, if any.
func cdpError(_ body: () async throws -> Void) async -> CDPError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? CDPError
  }
}
