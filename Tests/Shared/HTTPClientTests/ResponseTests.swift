import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing

@Suite("Upstream: responses, whole and broken")
struct ResponseTests {
  @Test("Lengths, chunks, empty bodies and HEAD are read, on one connection")
  func framings() async throws {
    let responses = [
      "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhel\r\n2\r\nlo\r\n0\r\n\r\n",
      "HTTP/1.1 204 No Content\r\n\r\n", "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n",
      "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 1\r\n\r\n!",
    ]
    try await ScriptedServer.with { connection in
      for response in responses {
        guard try await connection.nextHead() != nil else { return }
        try await connection.write(response)
      }
      _ = try await connection.nextHead()
      try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n")
      _ = try await connection.nextHead()
      try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlast")
      try await connection.waitForEnd()
    } _: { server in
      try await withUpstream(server.port) { upstream in
        #expect(try await upstream.get() == "200 hello")
        #expect(try await upstream.get() == "200 hello")
        #expect(try await upstream.get() == "204 ")
        #expect(try await upstream.get() == "404 ")
        #expect(try await upstream.get() == "201 !")
        let head = try await upstream.send(HTTPUpstreamRequest(.HEAD, "/"))
        #expect(head.header("content-length") == "1000")
        let end = try await head.next()
        #expect(end == nil)
        #expect(try await upstream.get() == "200 last")
        #expect(server.connectionCount == 1)
      }
    }
  }

  @Test("A surplus response does not reach the request that waits for the connection")
  func surplusResponse() async throws {
    let isQueued = Signal()
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil {
        await isQueued.wait()
        try await connection.write(
          "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nown"
            + "HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\nsurplus")
      }
    } _: { server in
      let loop = MultiThreadedEventLoopGroup.singleton.next()
      try await withUpstream(server.port, on: loop, { $0.maximumConnections = 1 }) { upstream in
        // Tasks on the event loop run in order, so both requests are submitted before the signal.
        let executor = EventLoopTaskExecutor(loop)
        try await withThrowingTaskGroup(of: Void.self) { group in
          for _ in 0..<2 {
            group.addTask(executorPreference: executor) {
              let response = try await upstream.get()
              #expect(response == "200 own")
            }
          }
          group.addTask(executorPreference: executor) { isQueued.send() }
          try await group.waitForAll()
        }
        #expect(server.connectionCount == 2)
      }
    }
  }

  @Test(
    "A truncated response is an error",
    arguments: [
      "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\nhalf",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n0\r\n",
    ])
  func cut(_ response: String) async throws {
    for resets in [false, true] {
      try await ScriptedServer.with { connection in
        _ = try await connection.nextHead()
        try await connection.write(response)
        if resets { try await connection.reset() }
      } _: { server in
        try await withUpstream(server.port) { upstream in
          let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
          #expect(error?.kind == .closed)
          #expect(error?.mayHaveBeenProcessed == true)
        }
      }
    }
  }

  @Test("A close-delimited body is complete only after a clean close")
  func closeDelimitedBody() async throws {
    for resets in [false, true] {
      try await ScriptedServer.with { connection in
        _ = try await connection.nextHead()
        try await connection.write("HTTP/1.1 200 OK\r\n\r\nuntil I close")
        if resets { try await connection.reset() }
      } _: { server in
        try await withUpstream(server.port, { $0.allowsCloseDelimitedBodies = true }) { upstream in
          let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
          #expect(error?.kind == (resets ? .closed : nil))
        }
      }
    }
  }

  @Test(
    "Invalid HTTP, an unknown body length and an oversized head are refused",
    arguments: [
      "SSH-2.0-OpenSSH\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\nuntil I close",
      "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab",
      "HTTP/1.1 200 OK\r\nX: \(String(repeating: "x", count: 100_000))\r\n\r\n",
      "HTTP/1.1 200 OK\r\n"
        + (0..<20_000).map { "X-\($0): y\r\n" }.joined() + "Content-Length: 0\r\n\r\n",
    ])
  func malformed(_ response: String) async throws {
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(response)
      try await connection.waitForEnd()
    } _: { server in
      try await withUpstream(server.port) { upstream in
        #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .malformed)
      }
    }
  }

  @Test("A paused reader causes backpressure and loses no data")
  func backPressure() async throws {
    let size = Soak.size(128 << 20, soaking: 256 << 20)
    let sent = Mutex(0)
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n")
      let piece = ByteBuffer(repeating: 0x62, count: 1 << 20)
      while sent.withLock({ $0 }) < size {
        try await connection.write(piece)
        sent.withLock { $0 += piece.readableBytes }
      }
      try await connection.waitForEnd()
    } _: { server in
      try await withUpstream(server.port, { $0.bufferBytes = 64 << 10 }) { upstream in
        let response = try await upstream.send(HTTPUpstreamRequest(.GET, "/"))
        // Write until a write stalls.
        var last = -1
        while sent.withLock({ $0 }) != last {
          last = sent.withLock { $0 }
          try await Task.sleep(for: .milliseconds(500))
        }
        // Socket buffer sizes depend on the system (`tcp_rmem`, `tcp_wmem`).
        #expect(sent.withLock { $0 } < size / 2)
        var received = 0
        var largest = 0
        while let part = try await response.next() {
          received += part.readableBytes
          largest = max(largest, part.readableBytes)
        }
        #expect(received == size)
        #expect(largest <= 1 << 20)
      }
    }
  }

  @Test("A short unread remainder is drained, and a long one closes the connection")
  func unread() async throws {
    let rest = ByteBuffer(repeating: 0x78, count: 1 << 20)
    for (drainBytes, connections) in [(2 << 20, 1), (20_000, 4)] {
      try await ScriptedServer.with { connection in
        while try await connection.nextHead() != nil {
          try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: \(1 << 20)\r\n\r\n")
          try await connection.write(rest)
        }
      } _: { server in
        try await withUpstream(
          server.port,
          {
            $0.drainBytes = drainBytes
            $0.bufferBytes = 1
            $0.maximumConnections = 1
          }
        ) { upstream in
          for _ in 0..<4 {
            let response = try await upstream.send(HTTPUpstreamRequest(.GET, "/"))
            response.close()
          }
          #expect(server.connectionCount == connections)
        }
      }
    }
  }
}
