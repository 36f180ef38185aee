import HTTPClient
import LocalServers
import NIOCore
import NIOHTTP1
import Testing

@Suite("Upstream: connections that the client ends")
struct LeavingTests {
  private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

  /// Lets `leave` send a request that makes the client end its connection, to a server that answers
  /// on, and not to TLS's goodbye. Expects that the connection is gone at once, and never used again.
  ///
  /// - Parameters:
  ///   - rest: of the answer; comes when the client ends the connection.
  ///   - leave: gets a signal that the answer has begun.
  private func expectEnd(
    _ answer: String, rest: String = "", _ leave: (HTTPUpstream, Signal) async throws -> Void
  ) async throws {
    let (hasBegun, isEnding) = (Signal(), Signal())
    try await ScriptedServer.withTLS { connection in
      _ = try await connection.head()
      guard connection.number == 1 else {
        _ = try await connection.bytes(4)
        try await connection.send(Self.ok)
        return try await connection.waitForEnd()
      }
      let isHeard = try await connection.ignoreClient()
      try await connection.send(answer)
      hasBegun.send()
      await isHeard.wait()
      isEnding.send()
      try await connection.send(rest)
      try await connection.waitForEnd()
    } _: { server, certificates in
      try await withUpstream(
        server.port, tls: true,
        {
          $0.authorityFile = certificates.authorityPath
          $0.idleTimeout = .milliseconds(10)
          $0.drainTimeout = .milliseconds(10)
        }
      ) { upstream in
        try await leave(upstream, hasBegun)
        await isEnding.wait()
        #expect(await upstream.connectionCount() == 0)
        // Cannot be sent again if it meets a connection that ends.
        let error = await upstream.failure(
          HTTPUpstreamRequest(.POST, "/", body: .stream(length: 4)), from: Pieces(["body"]))
        #expect(error == nil)
        #expect(server.connectionCount == 2)
      }
    }
  }

  @Test("Cancellation ends TLS without waiting for the server")
  func cancelled() async throws {
    try await expectEnd("HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nhalf", rest: "half") {
      upstream, hasBegun in
      let error = await withTaskGroup(of: HTTPUpstreamError?.self) { group in
        group.addTask { await upstream.failure(HTTPUpstreamRequest(.GET, "/")) }
        await hasBegun.wait()
        group.cancelAll()
        return await group.next() ?? nil
      }
      #expect(error?.kind == .cancelled)
    }
  }

  @Test("TLS that had nothing to do for too long ends without waiting for the server")
  func idle() async throws {
    try await expectEnd(Self.ok) { upstream, _ in
      let answer = try await upstream.get()
      #expect(answer == "200 ok")
    }
  }

  @Test(
    "TLS with an answer that nobody reads on ends without waiting for the server",
    arguments: [
      ("Content-Length: 8\r\n\r\nhalf", "half"),
      ("Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n", "0\r\n\r\n"),
    ])
  func unread(_ answer: String, _ rest: String) async throws {
    try await expectEnd("HTTP/1.1 200 OK\r\n" + answer, rest: rest) { upstream, _ in
      try await upstream.send(HTTPUpstreamRequest(.GET, "/")).close()
    }
  }

  @Test("TLS that does not come in time is said, and leaves no connection")
  func silent() async throws {
    try await ScriptedServer.with { connection in
      try await connection.waitForEnd()
    } _: { server in
      try await withUpstream(server.port, tls: true, { $0.connectTimeout = .milliseconds(100) }) {
        upstream in
        let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
        #expect(error?.kind == .notConnected)
        #expect(error?.description.contains("Connect timeout") == true)
        #expect(await upstream.connectionCount() == 0)
      }
    }
  }

  @Test(
    "A rest that nobody reads keeps its connection only if it is short, or its end is due",
    arguments: [
      ("Content-Length: 8\r\n\r\nhalf", "half", [true, true]),
      ("Content-Length: 100000\r\n\r\nhalf", "half", [false, false]),
      ("Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n", "0\r\n\r\n", [false, true]),
    ])
  func rest(_ answer: String, _ end: String, _ isKept: [Bool]) async throws {
    for (isDue, isKept) in zip([false, true], isKept) {
      let hasLeft = Signal()
      try await ScriptedServer.with { connection in
        _ = try await connection.head()
        if connection.number == 1 {
          try await connection.send("HTTP/1.1 200 OK\r\n" + answer)
          await hasLeft.wait()
          try await connection.send(end)
          _ = try await connection.head()
        }
        try await connection.send(Self.ok)
        try await connection.waitForEnd()
      } _: { server in
        try await withUpstream(server.port, { $0.maximumConnections = 1 }) { upstream in
          let response = try await upstream.send(HTTPUpstreamRequest(.GET, "/"))
          #expect(try await response.next().map { String(buffer: $0) } == "half")
          if isDue { response.finish() } else { response.close() }
          let open = await upstream.connectionCount()
          hasLeft.send()
          let next = try await upstream.get()
          #expect(next == "200 ok")
          #expect(open == (isKept ? 1 : 0))
          #expect(server.connectionCount == (isKept ? 1 : 2))
        }
      }
    }
  }
}
