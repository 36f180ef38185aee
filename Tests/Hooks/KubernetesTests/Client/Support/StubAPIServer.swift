import Core
import HTTPClient
import Kubernetes
import NIOCore
import NIOPosix
import TestSupport

/// An API server that returns prepared responses in order.
final class StubAPIServer: Sendable {
  enum Response: Sendable {
    case json(Int, String)
    /// A watch that sends these lines and ends.
    case watch([String])
    /// A watch that sends these lines and stays open.
    case open([String])
    /// The connection closes without a response.
    case nothing

    static func json(_ text: String) -> Response { .json(200, text) }
  }

  private struct End: Error {}

  struct Request: Sendable {
    let head: String
    let body: String

    /// `GET /path`
    var line: String { String(head.prefix { $0 != "\r\n" }).replacing(" HTTP/1.1", with: "") }
  }

  private let state: Observed<(responses: ArraySlice<Response>, requests: [Request])>

  private init(_ responses: [Response]) { state = Observed((responses[...], [])) }

  var requests: [Request] { state.current.requests }

  /// Waits until that many requests have arrived.
  func requests(_ count: Int) async throws -> [Request] {
    try await state.first { $0.requests.count >= count ? $0.requests : nil }
  }

  /// Runs `body` with a client of a server that gives these responses.
  static func with<Result: Sendable>(
    _ responses: [Response], token: KubernetesConfiguration.Source? = nil,
    readFile: @escaping FileReader = { _ in [] },
    _ body: (KubernetesClient, StubAPIServer) async throws -> Result
  ) async throws -> Result {
    let api = StubAPIServer(responses)
    return try await withScriptedServer { connection in
      while true { try await api.serve(connection) }
    } _: { port in
      var access = KubernetesConfiguration(
        server: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: port))
      access.token = token
      let client = KubernetesClient(
        access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: readFile)
      return try await body(client, api)
    }
  }

  private func serve(_ connection: ScriptedConnection) async throws {
    let head = try await connection.readHead()
    let length = ScriptedConnection.header("content-length", of: head).flatMap { Int($0) } ?? 0
    let body = String(buffer: try await connection.readBytes(length))
    let response = state.update { state in
      state.requests.append(Request(head: head, body: body))
      return state.responses.popFirst()
    }
    switch response {
    case .json(let status, let text):
      try await connection.write(
        "HTTP/1.1 \(status) Status\r\nContent-Length: \(text.utf8.count)\r\n\r\n\(text)")
    case .watch(let lines): try await connection.write(Self.chunks(lines) + "0\r\n\r\n")
    case .open(let lines):
      try await connection.write(Self.chunks(lines))
      try await connection.waitForEnd()
    case .nothing: throw End()
    // There are more requests than prepared responses.
    case nil: try await connection.waitForEnd()
    }
  }

  /// Splits the body in the middle of lines, as real servers do.
  private static func chunks(_ lines: [String]) -> String {
    let bytes = Array(lines.map { $0 + "\n" }.joined().utf8)
    var text = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    for start in stride(from: 0, to: bytes.count, by: 100) {
      let part = bytes[start..<min(start + 100, bytes.count)]
      text += String(part.count, radix: 16) + "\r\n" + String(decoding: part, as: UTF8.self)
      text += "\r\n"
    }
    return text
  }
}
