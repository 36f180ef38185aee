import HTTPClient
import Kubernetes
import NIOCore
import NIOPosix
import TestSupport

/// An API server that returns prepared responses in order.
enum StubAPIServer {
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

  /// Runs `body` with a client of a server that gives these responses.
  static func with<Result: Sendable>(
    _ responses: [Response], token: KubernetesConfiguration.Source? = nil,
    readFile: @escaping FileReader = { _ in [] },
    _ body: (KubernetesClient, ScriptedServer) async throws -> Result
  ) async throws -> Result {
    try await ScriptedServer.with { connection in
      while true {
        let index = try await connection.readRequest().index
        // A request without a prepared response gets none.
        guard index < responses.count else { return try await connection.waitForEnd() }
        try await send(responses[index], on: connection)
      }
    } _: { api in
      var configuration = KubernetesConfiguration(
        server: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: api.port))
      configuration.token = token
      let client = KubernetesClient(
        configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: readFile)
      return try await body(client, api)
    }
  }

  private static func send(_ response: Response, on connection: ScriptedConnection) async throws {
    switch response {
    case .json(let status, let text):
      try await connection.respond(.init(status: status, body: text))
    case .watch(let lines):
      try await sendEvents(lines, on: connection)
      try await connection.write(.chunk([]))
    case .open(let lines):
      try await sendEvents(lines, on: connection)
      try await connection.waitForEnd()
    case .nothing: throw ScriptedConnection.Ended()
    }
  }

  /// Splits the body in the middle of lines, as real servers do.
  private static func sendEvents(_ lines: [String], on connection: ScriptedConnection) async throws
  {
    let bytes = Array(lines.map { $0 + "\n" }.joined().utf8)
    try await connection.beginChunks()
    for start in stride(from: 0, to: bytes.count, by: 100) {
      try await connection.write(.chunk(bytes[start...].prefix(100)))
    }
  }
}
