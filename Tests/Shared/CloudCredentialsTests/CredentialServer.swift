import NIOCore
import NIOHTTP1
import Synchronization
import TestSupport

/// A local HTTP server with scripted responses.
final class CredentialServer: Sendable {
  struct Request: Sendable {
    var method: String
    var target: String
    var headers: HTTPHeaders
    var body: String
  }

  typealias Responder = @Sendable (Request) -> (status: Int, body: String)

  let port: Int
  private let seen = Mutex<[Request]>([])

  var endpoint: String { "http://127.0.0.1:\(port)" }
  var requests: [Request] { seen.withLock { $0 } }

  private init(port: Int) { self.port = port }

  static func with<Result: Sendable>(
    _ respond: @escaping Responder, _ body: (CredentialServer) async throws -> Result
  ) async throws -> Result {
    let listener = try await ConnectionListener {
      try $0.pipeline.syncOperations.configureHTTPServerPipeline()
    }
    let server = CredentialServer(port: listener.port)
    return try await listener.run { connection, _ in
      await server.serve(connection, respond)
    } _: {
      try await body(server)
    }
  }

  private func serve(
    _ connection: NIOAsyncChannel<HTTPServerRequestPart, HTTPServerResponsePart>,
    _ respond: Responder
  ) async {
    // Clients may disconnect at any time.
    try? await connection.executeThenClose { inbound, outbound in
      var head: HTTPRequestHead?
      var body = ""
      for try await part in inbound {
        switch part {
        case .head(let next): (head, body) = (next, "")
        case .body(let more): body += String(buffer: more)
        case .end:
          guard let head else { return }
          let request = Request(
            method: head.method.rawValue, target: head.uri, headers: head.headers, body: body)
          seen.withLock { $0.append(request) }
          let (status, text) = respond(request)
          try await outbound.write(
            .head(
              HTTPResponseHead(
                version: .http1_1, status: HTTPResponseStatus(statusCode: status),
                headers: ["Content-Length": "\(text.utf8.count)"])))
          try await outbound.write(.body(.byteBuffer(ByteBuffer(string: text))))
          try await outbound.write(.end(nil))
        }
      }
    }
  }
}
