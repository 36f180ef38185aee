import HTTPClient
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@Suite("Upstream: readers that stop")
struct SlowReaderTests {
  @Test("A stalled reader is evicted for waiting requests and keeps its buffered data")
  func evictsStalledReader() async throws {
    let count = 4 << 20
    try await ScriptedServer.with { connection in
      while let head = try await connection.nextHead() {
        let isLong = head.hasPrefix("GET /long")
        let body = isLong ? String(repeating: "x", count: count) : "ok"
        try await connection.write(
          "HTTP/1.1 200 OK\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)")
      }
    } _: { server in
      try await withUpstream(
        server.port,
        {
          $0.maximumConnections = 1
          $0.stalledReaderTimeout = .milliseconds(50)
        }
      ) { upstream in
        let response = try await upstream.send(HTTPUpstreamRequest(.GET, "/long"))
        #expect(try await upstream.get() == "200 ok")
        var received = 0
        do throws(HTTPUpstreamError) {
          while let part = try await response.next() { received += part.readableBytes }
          Issue.record("the whole body came")
        } catch {
          #expect(error.kind == .evicted)
        }
        #expect(received > 0 && received < count)
      }
    }
  }
}
