import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing

@Suite("Upstream: connections")
struct ConnectionTests {
  private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

  @Test("A connection that closes between requests is replaced transparently")
  func closedWhileIdle() async throws {
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.ok)
    } _: { server in
      try await withUpstream(server.port) { upstream in
        for _ in 0..<20 {
          let response = try await upstream.get()
          #expect(response == "200 ok")
        }
        #expect(server.connectionCount == 20)
      }
    }
  }

  @Test("A request on a stale connection is retried only if that is safe")
  func stale() async throws {
    let seen = Mutex<[String]>([])
    try await ScriptedServer.with { connection in
      while let head = try await connection.nextHead() {
        let method = String(head.prefix { $0 != " " })
        seen.withLock { $0.append("\(method) \(connection.number)") }
        // The second request of each connection gets no response.
        if seen.withLock({ $0.filter { $0.hasSuffix(" \(connection.number)") }.count }) == 2 {
          return
        }
        try await connection.write(Self.ok)
      }
    } _: { server in
      try await withUpstream(server.port) { upstream in
        let response1 = try await upstream.get()
        #expect(response1 == "200 ok")
        let response2 = try await upstream.get()
        #expect(response2 == "200 ok")
        let error = await upstream.failure(HTTPUpstreamRequest(.POST, "/"))
        #expect(error?.kind == .closed)
        #expect(error?.mayHaveBeenProcessed == true)
      }
      #expect(seen.withLock { $0 } == ["GET 1", "GET 1", "GET 2", "POST 2"])
    }
  }

  @Test("A failed retry reports that the server may have seen the request")
  func serverRestarted() async throws {
    let (isSecond, isDisconnected) = (Signal(), Signal())
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.ok)
      _ = try await connection.nextHead()
      isSecond.send()
      await isDisconnected.wait()
    } _: { server in
      try await withUpstream(server.port) { upstream in
        #expect(try await upstream.get() == "200 ok")
        let error = try await withThrowingTaskGroup(of: HTTPUpstreamError?.self) { group in
          group.addTask { await upstream.failure(HTTPUpstreamRequest(.GET, "/")) }
          await isSecond.wait()
          try await server.stopListening()
          isDisconnected.send()
          return try await group.next() ?? nil
        }
        #expect(error?.kind == .notConnected)
        #expect(error?.mayHaveBeenProcessed == true)
      }
    }
  }

  @Test("Abort fails queued, sent and streaming requests")
  func aborted() async throws {
    let isRequested = Signal()
    let isOver = Signal()
    defer { isOver.send() }
    try await ScriptedServer.with { connection in
      guard let head = try await connection.nextHead() else { return }
      if head.hasPrefix("GET /begun") {
        try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nso")
      } else {
        isRequested.send()
      }
      await isOver.wait()
    } _: { server in
      try await withUpstream(server.port, { $0.maximumConnections = 2 }) { upstream in
        let begun = try await upstream.send(HTTPUpstreamRequest(.GET, "/begun"))
        #expect(try await begun.next().map { String(buffer: $0) } == "so")
        let kinds = await withTaskGroup(of: HTTPUpstreamError.Kind?.self) { group in
          group.addTask { await upstream.failure(HTTPUpstreamRequest(.POST, "/asked"))?.kind }
          await isRequested.wait()
          // This request is either queued or too late; both fail the same way.
          group.addTask { await upstream.failure(HTTPUpstreamRequest(.GET, "/waits"))?.kind }
          upstream.abort()
          return await group.reduce(into: []) { $0.append($1) }
        }
        #expect(kinds == [.shutDown, .shutDown])
        let error = await #expect(throws: HTTPUpstreamError.self) { try await begun.next() }
        #expect(error?.kind == .shutDown)
        #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .shutDown)
        #expect(await upstream.connectionCount() == 0)
      }
    }
  }

  @Test("Excess requests are queued, then refused")
  func bounded() async throws {
    let go = Signal()
    let isBusy = Signal()
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil {
        isBusy.send()
        await go.wait()
        try await connection.write(Self.ok)
      }
    } _: { server in
      try await withUpstream(
        server.port,
        {
          $0.maximumConnections = 1
          $0.maximumWaiting = 3
        }
      ) { upstream in
        let outcomes = await withTaskGroup(of: HTTPUpstreamError.Kind?.self) { group in
          for number in 0..<10 {
            group.addTask { await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind }
            if number == 0 { await isBusy.wait() }
          }
          var outcomes: [HTTPUpstreamError.Kind?] = []
          for await outcome in group {
            outcomes.append(outcome)
            if outcomes.count == 6 { go.send() }
          }
          return outcomes
        }
        #expect(outcomes.prefix(6) == [.busy, .busy, .busy, .busy, .busy, .busy])
        #expect(outcomes.dropFirst(6) == [nil, nil, nil, nil])
        #expect(server.connectionCount == 1)
      }
    }
  }

  @Test("A refused connection, a slow head and a slow body each fail")
  func timeouts() async throws {
    try await ScriptedServer.with { connection in
      let head = try await connection.nextHead()
      if head?.hasPrefix("GET /body") == true {
        try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf")
      }
      try await connection.waitForEnd()
    } _: { server in
      try await withUpstream(
        server.port,
        {
          $0.responseTimeout = .milliseconds(100)
          $0.bodyIdleTimeout = .milliseconds(100)
        }
      ) { upstream in
        let slow = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
        #expect(slow?.kind == .timedOut)
        #expect(slow?.mayHaveBeenProcessed == true)
        #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/body"))?.kind == .timedOut)
      }
    }
    try await withUpstream(1) { upstream in
      let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
      #expect(error?.kind == .notConnected)
      #expect(error?.mayHaveBeenProcessed == false)
    }
  }

  @Test("Cancellation closes the connection, at any stage")
  func cancellation() async throws {
    let closed = Mutex(0)
    let reached = ["/": Signal(), "/body": Signal()]
    try await ScriptedServer.with { connection in
      let head = try await connection.nextHead()
      if head?.hasPrefix("GET /body") == true {
        try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf")
        reached["/body"]?.send()
      } else {
        reached["/"]?.send()
      }
      // The client resets the connection if it has unread data.
      try? await connection.waitForEnd()
      closed.withLock { $0 += 1 }
    } _: { server in
      try await withUpstream(server.port) { upstream in
        for target in ["/", "/body"] {
          let error = await withTaskGroup(of: HTTPUpstreamError?.self) { group in
            group.addTask { await upstream.failure(HTTPUpstreamRequest(.GET, target)) }
            await reached[target]?.wait()
            group.cancelAll()
            return await group.next() ?? nil
          }
          #expect(error?.kind == .cancelled)
        }
        try await waitUntil("both connections are closed") { closed.withLock { $0 } == 2 }
      }
    }
  }

  @Test("A task on an event loop stays there, and uses its connections")
  func affinity() async throws {
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil { try await connection.write(Self.ok) }
    } _: { server in
      try await withUpstream(server.port) { upstream in
        for eventLoop in MultiThreadedEventLoopGroup.singleton.makeIterator() {
          let stays = try await withTaskExecutorPreference(EventLoopTaskExecutor(eventLoop)) {
            () async throws -> Bool in
            for _ in 0..<10 {
              guard try await upstream.get() == "200 ok", eventLoop.inEventLoop else {
                return false
              }
            }
            return true
          }
          #expect(stays)
        }
      }
      var loops = 0
      for _ in MultiThreadedEventLoopGroup.singleton.makeIterator() { loops += 1 }
      #expect(server.connectionCount == loops)
    }
  }

  @Test("After shutdown requests fail, and connections close")
  func shutDown() async throws {
    let ended = Signal()
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil { try await connection.write(Self.ok) }
      ended.send()
    } _: { server in
      try await withUpstream(server.port) { upstream in
        let response3 = try await upstream.get()
        #expect(response3 == "200 ok")
        upstream.shutDown()
        await ended.wait()
        #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .shutDown)
      }
    }
  }
}
