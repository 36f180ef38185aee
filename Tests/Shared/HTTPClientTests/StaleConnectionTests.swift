import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing

@Suite("Upstream: connections that end as they are used")
struct StaleConnectionTests {
  private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
  private static let post = HTTPUpstreamRequest(
    .POST, "/", body: .bytes([ByteBuffer(string: "body")]))

  /// How the server ends a connection on which it has read a request.
  enum End: String, CaseIterable {
    case closes, resets
  }

  /// Runs `body` with a server that responds to the first request and treats all later ones as
  /// specified.
  ///
  /// - Returns: The method and connection number of each request.
  private func requests(
    _ unruly: @escaping @Sendable (ScriptedConnection) async throws -> Void,
    _ body: (HTTPUpstream) async throws -> Void
  ) async throws -> [String] {
    let seen = Mutex<[String]>([])
    try await ScriptedServer.with { connection in
      var count = 0
      while let head = try await connection.nextHead() {
        let method = String(head.prefix { $0 != " " })
        if method == "POST" { _ = try await connection.readBytes(4) }
        seen.withLock { $0.append("\(method) \(connection.number)") }
        count += 1
        guard (connection.number, count) == (1, 1) else { return try await unruly(connection) }
        try await connection.write(Self.ok)
      }
    } _: { server in
      try await withUpstream(server.port) { try await body($0) }
    }
    return seen.withLock { $0 }
  }

  @Test("A POST that the server has read is not retried")
  func read() async throws {
    for end in End.allCases {
      let seen = try await requests {
        if end == .resets { try await $0.reset() }
      } _: { upstream in
        let first = try await upstream.get()
        #expect(first == "200 ok")
        let error = await upstream.failure(Self.post)
        #expect(error?.kind == .closed)
        #expect(error?.mayHaveBeenProcessed == true)
      }
      #expect(seen == ["GET 1", "POST 1"], "\(end)")
    }
  }

  @Test("An idempotent request is retried exactly once", arguments: End.allCases)
  func idempotent(_ end: End) async throws {
    let seen = try await requests {
      if end == .resets { try await $0.reset() }
    } _: { upstream in
      let first = try await upstream.get()
      #expect(first == "200 ok")
      #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .closed)
    }
    #expect(seen == ["GET 1", "GET 1", "GET 2"])
  }

  @Test(
    "A request is not retried after the first byte of a response",
    arguments: [
      "H", "HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 200 OK\r\nX: y", "no HTTP\r\n\r\n",
    ], End.allCases)
  func partialResponse(_ response: String, _ end: End) async throws {
    let seen = try await requests { connection in
      try await connection.write(response)
      if end == .resets { try await connection.reset() }
    } _: { upstream in
      let first = try await upstream.get()
      #expect(first == "200 ok")
      #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/")) != nil)
    }
    #expect(seen == ["GET 1", "GET 1"])
  }

  @Test("A request that arrived after the server closed is retried, even a POST")
  func unread() async throws {
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let mayClose = Signal()
    let isClosed = try Barrier()
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil {
        guard String(buffer: try await connection.readBytes(4)) == "body" else { return }
        try await connection.write(Self.ok)
        guard connection.number == 1 else { continue }
        await mayClose.wait()
        try await connection.channel.close()
        isClosed.open()
      }
    } _: { server in
      try await withUpstream(server.port, on: group) { upstream in
        let errors = await withTaskExecutorPreference(EventLoopTaskExecutor(group.next())) {
          let first = await upstream.failure(Self.post)
          // The client's event loop does not see the close until it has sent the request.
          mayClose.send()
          isClosed.block()
          return [first, await upstream.failure(Self.post)]
        }
        #expect(errors.allSatisfy { $0 == nil }, "\(errors)")
        #expect(server.connectionCount == 2)
      }
    }
    try await group.shutdownGracefully()
  }

  @Test("The body of a request is released when its response begins")
  func memory() async throws {
    var body = ByteBuffer(repeating: 0x78, count: 1 << 20)
    let count = body.readableBytes
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil {
        _ = try await connection.readBytes(count)
        try await connection.write(Self.ok)
      }
    } _: { server in
      try await withUpstream(server.port) { upstream in
        // On a new connection, and on a used one.
        for _ in 0..<2 {
          let response = try await upstream.send(
            HTTPUpstreamRequest(.POST, "/", body: .bytes([body])))
          // A shared buffer would be copied.
          let place = body.withUnsafeReadableBytes { $0.baseAddress }
          body.setInteger(UInt8(0x79), at: 0)
          #expect(body.withUnsafeReadableBytes { $0.baseAddress } == place)
          #expect(String(buffer: try await response.collect(upTo: 2)) == "ok")
        }
        #expect(server.connectionCount == 1)
      }
    }
  }
}
