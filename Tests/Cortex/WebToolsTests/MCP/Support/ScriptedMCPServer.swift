import Core
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport

@testable import WebTools

/// An MCP server driven by a test script. Unhandled requests get a stateful server's defaults.
final class ScriptedMCPServer: Sendable {
  typealias Script = @Sendable (MCPTestRequest, MCPTestConnection) async throws -> Bool

  static let sessionID = "session-1"

  /// The requests received, in order.
  let requests = Observed<[MCPTestRequest]>([])

  /// Runs `body` with a connected client, then closes both. `script` returns whether it responded.
  static func with<Result: Sendable>(
    _ change: (inout MCPServer) -> Void, _ script: @escaping Script,
    _ body: (MCPClient, ScriptedMCPServer) async throws -> Result
  ) async throws -> Result {
    let scripted = ScriptedMCPServer()
    return try await withScriptedServer { peer in
      let connection = MCPTestConnection(peer)
      while let request = try? await connection.request() {
        scripted.requests.update { $0.append(request) }
        if try await !script(request, connection) { try await connection.answer(request) }
      }
    } _: { port in
      let address = WebAddress(
        origin: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: port), path: "/mcp")
      // Generous timeouts, for busy machines.
      var server = MCPServer(name: "played", address: address, timeout: .seconds(60))
      server.controlTimeout = .seconds(60)
      change(&server)
      let client = try MCPClient(server, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
      do {
        let result = try await body(client, scripted)
        await client.close()
        return result
      } catch {
        await client.close()
        throw error
      }
    }
  }

  static func with<Result: Sendable>(
    _ script: @escaping Script, _ body: (MCPClient, ScriptedMCPServer) async throws -> Result
  ) async throws -> Result {
    try await with({ _ in }, script, body)
  }

  /// Waits for the `count`th request that calls `method`.
  func request(_ method: String, _ count: Int = 1) async throws -> MCPTestRequest {
    try await requests.first { requests in
      requests.filter { $0.name == method }.dropFirst(count - 1).first
    }
  }

  func count(_ method: String) -> Int { requests.current.count { $0.name == method } }
}

struct MCPTestRequest: Sendable {
  let http: ScriptedRequest
  let message: JSONValue

  /// The JSON-RPC method, the HTTP method if there is no message, or `reply` for a response.
  var name: String {
    message["method"]?.string ?? (message.object == nil ? http.method.rawValue : "reply")
  }

  var id: Int { message["id"]?.integer ?? -1 }
  func header(_ name: String) -> String? { http.header(name) }
}

/// An HTTP connection, owned by its script.
final class MCPTestConnection {
  let peer: ScriptedConnection

  init(_ peer: ScriptedConnection) { self.peer = peer }

  func request() async throws -> MCPTestRequest {
    let http = try await peer.readRequest()
    return MCPTestRequest(
      http: http, message: http.body.isEmpty ? .null : try JSONValue(parsing: http.body))
  }

  /// Responds as a stateful server with one tool.
  func answer(_ request: MCPTestRequest) async throws {
    switch request.name {
    case "initialize":
      try await result(
        request,
        """
        {"protocolVersion":"2025-11-25","capabilities":{"tools":{"listChanged":true}},\
        "serverInfo":{"name":"played","version":"1"}}
        """, ["Mcp-Session-Id: \(ScriptedMCPServer.sessionID)"])
    case "tools/list":
      try await result(
        request,
        #"{"tools":[{"name":"add","description":"Adds.","inputSchema":{"type":"object"}}]}"#)
    case "tools/call":
      try await result(request, #"{"content":[{"type":"text","text":"3"}]}"#)
    case "GET": try await send(405, "")
    case "DELETE": try await send(200, "")
    default: try await send(202, "")
    }
  }

  func send(
    _ status: Int, _ body: String, type: String = "application/json", _ lines: [String] = []
  ) async throws {
    try await peer.respond(
      .init(status: status, headers: ["Content-Type: \(type)"] + lines, body: body))
  }

  func result(_ request: MCPTestRequest, _ result: String, _ lines: [String] = []) async throws {
    try await send(200, Self.result(request.id, result), lines)
  }

  static func result(_ id: Int, _ result: String) -> String {
    #"{"jsonrpc":"2.0","id":\#(id),"result":\#(result)}"#
  }

  // MARK: Streams

  func beginEvents() async throws {
    try await peer.beginChunks(["Content-Type: text/event-stream"])
  }

  func event(_ data: String, id: String? = nil, retry: Int? = nil) async throws {
    var text = ""
    if let id { text += "id: \(id)\n" }
    if let retry { text += "retry: \(retry)\n" }
    text += "data: \(data)\n\n"
    try await peer.write(.chunk(text.utf8))
  }

  func endEvents() async throws { try await peer.write(.chunk([])) }
}

/// Collects the strings passed to a closure.
final class StringRecorder: Sendable {
  private let texts = Observed<[String]>([])
  var all: [String] { texts.current }
  func add(_ text: String) { texts.update { $0.append(text) } }
}

/// Returns the error of a call, or nil if it succeeds.
func failure(_ body: () async throws -> Void) async -> MCPError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? MCPError
  }
}

/// A one-time event that tasks can wait for.
final class Gate: Sendable {
  private let isOpen = Observed(false)
  func open() { isOpen.update { $0 = true } }
  /// Returns when it is open, or the task is cancelled.
  func pass() async { _ = try? await isOpen.first { $0 ? true : nil } }
}

extension MCPClient {
  /// Returns the text of a tool result.
  func text(
    _ tool: String = "add", _ arguments: JSONValue = [:], progress: (String) -> Void = { _ in }
  ) async throws -> String {
    try ToolContent(try await call(tool, arguments, progress: progress)).text
  }
}
