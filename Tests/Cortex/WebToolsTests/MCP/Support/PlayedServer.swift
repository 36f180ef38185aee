import Core
import HTTPClient
import JSON
import NIOCore
import NIOPosix
import TestSupport

@testable import WebTools

/// A server of the protocol whose side a test plays. What the test leaves, it answers as a server with
/// a session does.
final class PlayedServer: Sendable {
  typealias Script = @Sendable (PlayedRequest, PlayedConnection) async throws -> Bool

  static let sessionID = "session-1"

  /// All that came, in order.
  let requests = Observed<[PlayedRequest]>([])

  /// Runs `body` with a client of such a server, and closes both.
  ///
  /// - Parameter script: says whether it has answered.
  static func with<Result: Sendable>(
    _ change: (inout MCPServer) -> Void, _ script: @escaping Script,
    _ body: (MCPClient, PlayedServer) async throws -> Result
  ) async throws -> Result {
    let played = PlayedServer()
    return try await withScriptedServer { peer in
      let connection = PlayedConnection(peer)
      while let request = try? await connection.request() {
        played.requests.update { $0.append(request) }
        if try await !script(request, connection) { try await connection.answer(request) }
      }
    } _: { port in
      let address = WebAddress(
        origin: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: port), path: "/mcp")
      // A busy machine is no failure.
      var server = MCPServer(name: "played", address: address, timeout: .seconds(60))
      server.controlTimeout = .seconds(60)
      change(&server)
      let client = try MCPClient(server, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
      do {
        let result = try await body(client, played)
        await client.close()
        return result
      } catch {
        await client.close()
        throw error
      }
    }
  }

  static func with<Result: Sendable>(
    _ script: @escaping Script, _ body: (MCPClient, PlayedServer) async throws -> Result
  ) async throws -> Result {
    try await with({ _ in }, script, body)
  }

  /// Waits for the `count`th request that calls `method`.
  func request(_ method: String, _ count: Int = 1) async throws -> PlayedRequest {
    try await requests.first { requests in
      requests.filter { $0.name == method }.dropFirst(count - 1).first
    }
  }

  func count(_ method: String) -> Int { requests.current.count { $0.name == method } }
}

struct PlayedRequest: Sendable {
  let head: String
  let message: JSONValue

  /// The method of the protocol, or that of HTTP if there is no message. `reply` for an answer.
  var name: String {
    message["method"]?.string
      ?? (message.object == nil ? String(head.prefix { $0 != " " }) : "reply")
  }

  var id: Int { message["id"]?.integer ?? -1 }
  func header(_ name: String) -> String? { ScriptedConnection.field(name, of: head) }
}

/// A connection with HTTP on it. Belongs to its script.
final class PlayedConnection {
  let peer: ScriptedConnection

  init(_ peer: ScriptedConnection) { self.peer = peer }

  func request() async throws -> PlayedRequest {
    let head = try await peer.readHead()
    let length = ScriptedConnection.field("Content-Length", of: head).flatMap { Int($0) } ?? 0
    let body = Array(buffer: try await peer.readBytes(length))
    return PlayedRequest(head: head, message: body.isEmpty ? .null : try JSONValue(parsing: body))
  }

  /// As a server with a session and one tool does.
  func answer(_ request: PlayedRequest) async throws {
    switch request.name {
    case "initialize":
      try await result(
        request,
        """
        {"protocolVersion":"2025-11-25","capabilities":{"tools":{"listChanged":true}},\
        "serverInfo":{"name":"played","version":"1"}}
        """, ["Mcp-Session-Id: \(PlayedServer.sessionID)"])
    case "tools/list":
      try await result(
        request,
        #"{"tools":[{"name":"add","description":"Adds.","inputSchema":{"type":"object"}}]}"#)
    case "tools/call":
      try await result(request, #"{"content":[{"type":"text","text":"3"}]}"#)
    case "GET": try await send("405 Method Not Allowed", "")
    case "DELETE": try await send("200 OK", "")
    default: try await send("202 Accepted", "")
    }
  }

  func send(
    _ status: String, _ body: String, type: String = "application/json", _ lines: [String] = []
  ) async throws {
    let head = [
      "HTTP/1.1 \(status)", "Content-Type: \(type)", "Content-Length: \(body.utf8.count)",
    ]
    try await peer.write((head + lines).joined(separator: "\r\n") + "\r\n\r\n" + body)
  }

  func result(_ request: PlayedRequest, _ result: String, _ lines: [String] = []) async throws {
    try await send("200 OK", Self.result(request.id, result), lines)
  }

  static func result(_ id: Int, _ result: String) -> String {
    #"{"jsonrpc":"2.0","id":\#(id),"result":\#(result)}"#
  }

  // MARK: Streams

  func beginEvents() async throws {
    try await peer.write(
      "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n")
  }

  func event(_ data: String, id: String? = nil, retry: Int? = nil) async throws {
    var text = ""
    if let id { text += "id: \(id)\n" }
    if let retry { text += "retry: \(retry)\n" }
    text += "data: \(data)\n\n"
    try await peer.write("\(String(text.utf8.count, radix: 16))\r\n\(text)\r\n")
  }

  func endEvents() async throws { try await peer.write("0\r\n\r\n") }
}

/// The texts that a closure was given.
final class Texts: Sendable {
  private let texts = Observed<[String]>([])
  var all: [String] { texts.current }
  func add(_ text: String) { texts.update { $0.append(text) } }
}

/// How a call fails; nil if it does not.
func failure(_ body: () async throws -> Void) async -> MCPError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? MCPError
  }
}

/// Something that happens once, and is waited for.
final class Gate: Sendable {
  private let isOpen = Observed(false)
  func open() { isOpen.update { $0 = true } }
  /// Returns when it is open, or the task is cancelled.
  func pass() async { _ = try? await isOpen.first { $0 ? true : nil } }
}

extension MCPClient {
  /// What a tool says.
  func text(
    _ tool: String = "add", _ arguments: JSONValue = [:], progress: (String) -> Void = { _ in }
  ) async throws -> String {
    try ToolContent(try await call(tool, arguments, progress: progress)).text
  }
}
