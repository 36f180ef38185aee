import HTTPClient
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@Suite("Upstream: connections that the client ends")
struct ConnectionCloseTests {
  private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

  /// Checks that the client closes at once and never reuses the connection, although the server
  /// keeps sending and ignores `close_notify`.
  ///
  /// - Parameters:
  ///   - rest: The rest of the response, sent when the client closes.
  ///   - leave: Sends a request that makes the client close. It is signalled when the response
  ///     begins.
  private func expectEnd(
    _ response: String, rest: String = "", _ leave: (HTTPUpstream, Signal) async throws -> Void
  ) async throws {
    let (hasBegun, isEnding) = (Signal(), Signal())
    try await ScriptedServer.withTLS { connection in
      _ = try await connection.nextHead()
      guard connection.number == 1 else {
        _ = try await connection.readBytes(4)
        try await connection.write(Self.ok)
        return try await connection.waitForEnd()
      }
      let isReceived = try await connection.ignoreClient()
      try await connection.write(response)
      hasBegun.send()
      await isReceived.wait()
      isEnding.send()
      try await connection.write(rest)
      try await connection.waitForEnd()
    } _: { server, certificates in
      try await withUpstream(
        server.port, tls: true,
        {
          $0.caFile = certificates.authorityPath
          $0.idleTimeout = .milliseconds(10)
          $0.drainTimeout = .milliseconds(10)
        }
      ) { upstream in
        try await leave(upstream, hasBegun)
        await isEnding.wait()
        #expect(await upstream.connectionCount() == 0)
        // This request cannot be retried on a closing connection.
        let error = await upstream.failure(
          HTTPUpstreamRequest(.POST, "/", body: .stream(length: 4)), from: ChunkedSource(["body"]))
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

  @Test("An idle TLS connection closes without waiting for the server")
  func idle() async throws {
    try await expectEnd(Self.ok) { upstream, _ in
      let response = try await upstream.get()
      #expect(response == "200 ok")
    }
  }

  @Test(
    "A TLS connection with an abandoned response closes without waiting for the server",
    arguments: [
      ("Content-Length: 8\r\n\r\nhalf", "half"),
      ("Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n", "0\r\n\r\n"),
    ])
  func unread(_ response: String, _ rest: String) async throws {
    try await expectEnd("HTTP/1.1 200 OK\r\n" + response, rest: rest) { upstream, _ in
      try await upstream.send(HTTPUpstreamRequest(.GET, "/")).close()
    }
  }

  @Test("A TLS handshake timeout is reported and leaves no connection")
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
    "An unread remainder keeps its connection only if it is short or about to end",
    arguments: [
      ("Content-Length: 8\r\n\r\nhalf", "half", [true, true]),
      ("Content-Length: 100000\r\n\r\nhalf", "half", [false, false]),
      ("Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n", "0\r\n\r\n", [false, true]),
    ])
  func rest(_ response: String, _ end: String, _ isKept: [Bool]) async throws {
    for (isDue, isKept) in zip([false, true], isKept) {
      let hasLeft = Signal()
      try await ScriptedServer.with { connection in
        _ = try await connection.nextHead()
        if connection.number == 1 {
          try await connection.write("HTTP/1.1 200 OK\r\n" + response)
          await hasLeft.wait()
          try await connection.write(end)
          _ = try await connection.nextHead()
        }
        try await connection.write(Self.ok)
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
