package import HTTPClient
import NIOCore
import NIOHTTP1

/// An HTTP proxy that injects faults between a client and a local server.
package enum FaultProxy {
  /// Chooses the fault for a request.
  package typealias Plan = @Sendable (ScriptedRequest) -> Fault

  /// What happens to one request or its response.
  package enum Fault: Sendable, Hashable {
    case none
    /// Sends this response, without forwarding the request.
    case respond(ScriptedResponse)
    /// Forwards the request, and then sends this response instead of the server's.
    case replaceResponse(ScriptedResponse)
    /// Sends these raw bytes, without forwarding the request.
    case respondWith(String)
    /// Closes the connection without forwarding the request.
    case drop
    /// Forwards the request, and then closes the connection without a response.
    case loseResponse
    /// Closes the connection after this many bytes of the response body.
    case cut(Int)
    /// Stalls after this many bytes of the response body.
    case stall(Int)
  }

  /// Runs `body` with a proxy of the server at `port`.
  package static func with<Result: Sendable>(
    _ port: Int, _ plan: @escaping Plan, _ body: (ScriptedServer) async throws -> Result
  ) async throws -> Result {
    try await withUpstream(port) { upstream in
      let script: ScriptedServer.Script = { connection in
        while true {
          let request = try await connection.readRequest()
          var headers = request.headers
          headers.remove(name: "content-length")
          let forwarded = HTTPUpstreamRequest(
            request.method, request.target, headers: headers,
            body: request.body.isEmpty ? .none : .bytes([ByteBuffer(bytes: request.body)]))
          try await inject(plan(request), on: connection) { try await upstream.send(forwarded) }
        }
      }
      return try await ScriptedServer.with(script, body)
    }
  }

  /// Responds to the request that was last read from `connection`.
  ///
  /// - Parameter forward: Sends that request to the server.
  /// - Throws: ``ScriptedConnection/Ended`` if the connection is to be closed.
  package static func inject(
    _ fault: Fault, on connection: ScriptedConnection,
    forward: () async throws -> HTTPUpstreamResponse
  ) async throws {
    switch fault {
    case .drop: throw ScriptedConnection.Ended()
    case .respondWith(let text): return try await connection.write(text)
    case .respond(let response): return try await connection.respond(response)
    case .none, .replaceResponse, .loseResponse, .cut, .stall: break
    }
    let response = try await forward()
    let body = try await response.collect(upTo: 1 << 30)
    switch fault {
    case .replaceResponse(let other): try await connection.respond(other)
    case .loseResponse: throw ScriptedConnection.Ended()
    case .cut(let count):
      try await connection.write(serialize(response, body, upTo: count))
      throw ScriptedConnection.Ended()
    case .stall(let count):
      try await connection.write(serialize(response, body, upTo: count))
      try await connection.waitForEnd()
    default: try await connection.write(serialize(response, body, upTo: .max))
    }
  }

  private static func serialize(
    _ response: HTTPUpstreamResponse, _ body: ByteBuffer, upTo count: Int
  ) -> ByteBuffer {
    let framing = ["content-length", "transfer-encoding", "connection"]
    let headers = response.headers.filter { !framing.contains($0.name.lowercased()) }
    // The response to a HEAD has a length and no body.
    let length = response.header("content-length") ?? "\(body.readableBytes)"
    let lines = headers.map { "\($0.name): \($0.value)" } + ["Content-Length: \(length)"]
    var bytes = ByteBuffer(string: ScriptedConnection.head(response.status, lines))
    bytes.writeImmutableBuffer(ByteBuffer(body.readableBytesView.prefix(count)))
    return bytes
  }
}
