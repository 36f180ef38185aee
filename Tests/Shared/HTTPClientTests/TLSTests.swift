import HTTPClient
import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing

@Suite("Upstream: TLS")
struct TLSTests {
  @Test(
    "Large request and response bodies share one connection",
    arguments: ["127.0.0.1", "localhost"])
  func works(_ host: String) async throws {
    let size = Soak.size(1 << 20, soaking: 8 << 20)
    try await ScriptedServer.withTLS { connection in
      while try await connection.nextHead() != nil {
        _ = try await connection.readBytes(size)
        try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n")
        try await connection.write(ByteBuffer(repeating: 0x79, count: size))
      }
    } _: { server, certificates in
      try await withUpstream(
        server.port, tls: true, host: host, { $0.caFile = certificates.authorityPath }
      ) { upstream in
        for _ in 0..<3 {
          let response = try await upstream.send(
            HTTPUpstreamRequest(
              .PUT, "/", body: .bytes([ByteBuffer(repeating: 0x78, count: size)])))
          var count = 0
          while let part = try await response.next() { count += part.readableBytes }
          #expect(count == size)
        }
        #expect(server.connectionCount == 1)
      }
    }
  }

  @Test("An untrusted certificate is refused before the request is sent")
  func untrusted() async throws {
    try await ScriptedServer.withTLS { connection in
      if try await connection.nextHead() != nil { Issue.record("a request was sent") }
    } _: { server, _ in
      try await withUpstream(server.port, tls: true) { upstream in
        let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
        #expect(error?.kind == .notConnected)
        #expect(error?.mayHaveBeenProcessed == false)
      }
    }
  }

  @Test("TLS truncation fails a body with any framing")
  func truncated() async throws {
    for framing in [
      "Content-Length: 10\r\n\r\nhalf", "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n",
    ] {
      try await ScriptedServer.withTLS { connection in
        _ = try await connection.nextHead()
        try await connection.write("HTTP/1.1 200 OK\r\n" + framing)
      } _: { server, certificates in
        try await withUpstream(
          server.port, tls: true, { $0.caFile = certificates.authorityPath }
        ) { upstream in
          #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .closed)
        }
      }
    }
  }

  @Test("A close-delimited body is incomplete without close_notify")
  func closeDelimitedBody() async throws {
    for isTruncated in [false, true] {
      try await ScriptedServer.withTLS { connection in
        _ = try await connection.nextHead()
        try await connection.write("HTTP/1.1 200 OK\r\n\r\nuntil I close")
        if isTruncated { try await connection.cut() }
      } _: { server, certificates in
        try await withUpstream(
          server.port, tls: true,
          {
            $0.caFile = certificates.authorityPath
            $0.allowsCloseDelimitedBodies = true
          }
        ) { upstream in
          let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
          #expect(error?.kind == (isTruncated ? .closed : nil))
        }
      }
    }
  }

  @Test("The event loop sleeps while a handshake hangs")
  func hangingHandshake() async throws {
    let ticks = TickCounter()
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1, metricsDelegate: ticks)
    try await ScriptedServer.with { connection in
      try await connection.waitForEnd()
    } _: { server in
      var configuration = HTTPUpstreamConfiguration(
        origin: HTTPOrigin(usesTLS: true, host: "127.0.0.1", port: server.port))
      configuration.connectTimeout = .seconds(2)
      let upstream = try HTTPUpstream(configuration: configuration, eventLoopGroup: group)
      defer { upstream.shutDown() }
      #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .notConnected)
    }
    try await group.shutdownGracefully()
    // Checking the deadlines at every opportunity would take 80.
    #expect(ticks.count.withLock { $0 } < 30)
  }

  @Test("A plaintext peer and invalid CA files are reported")
  func misconfigured() async throws {
    try await ScriptedServer.with { connection in
      try await connection.write("HTTP/1.1 400 Bad Request\r\n\r\n")
    } _: { server in
      try await withUpstream(server.port, tls: true) { upstream in
        #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .notConnected)
      }
      await #expect(throws: HTTPUpstreamError.self) {
        try await withUpstream(server.port, tls: true, { $0.caFile = "/nowhere.pem" }) { _ in
        }
      }
    }
  }
}

/// Counts how often an event loop wakes up.
private final class TickCounter: NIOEventLoopMetricsDelegate {
  let count = Mutex(0)

  func processedTick(info: NIOEventLoopTickInfo) { count.withLock { $0 += 1 } }
}
