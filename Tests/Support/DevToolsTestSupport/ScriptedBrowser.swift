package import ChromeDevTools
package import JSON
package import TestSupport
import WebSocket

/// Client settings whose timeouts are too long to fire on a busy machine.
package var testConfiguration: CDPConfiguration {
  var configuration = CDPConfiguration()
  configuration.callTimeout = .seconds(120)
  configuration.webSocket.connectTimeout = .seconds(120)
  return configuration
}

/// A command as a scripted browser receives it.
package struct Command: Sendable {
  package let id: Int
  package let method: String
  package let session: String?
  package let params: JSONValue?
}

extension ScriptedConnection {
  /// The next command; nil once the client has left.
  package func readCommand() async throws -> Command? {
    guard let text = try await readText() else { return nil }
    let value = try JSONValue(parsing: text)
    return Command(
      id: value["id"]?.integer ?? -1, method: value["method"]?.string ?? "",
      session: value["sessionId"]?.string, params: value["params"])
  }

  package func reply(to command: Command, _ result: String = "{}") async throws {
    try await sendText(#"{"id":\#(command.id),"result":\#(result)}"#)
  }

  package func event(_ method: String, session: String? = nil, _ params: String = "{}") async throws
  {
    let session = session.map { #","sessionId":"\#($0)""# } ?? ""
    try await sendText(#"{"method":"\#(method)","params":\#(params)\#(session)}"#)
  }
}

/// Returns the `CDPError` that `body` throws, if any.
package func cdpError(_ body: () async throws -> Void) async -> CDPError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? CDPError
  }
}
