import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@Suite("Upstream: passing a body to a consumer", .timeLimit(.minutes(5)))
struct ConsumerTests {
  private static let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

  /// Requests a response. On the connection's event loop, the task stays suspended while it reads.
  private static func withResponse(
    from port: Int, onEventLoop: Bool, cancellationDelay: Duration? = nil,
    _ body: @Sendable (HTTPUpstreamResponse) async throws -> Void
  ) async throws {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    try await withTaskExecutorPreference(onEventLoop ? EventLoopTaskExecutor(loop) : nil) {
      try await withUpstream(port, on: loop) { upstream in
        var request = HTTPUpstreamRequest(.GET, "/")
        request.cancellationDelay = cancellationDelay
        try await body(upstream.send(request))
      }
    }
  }

  @Test(
    "Every byte arrives in order, however often it stops", arguments: [true, false], [1, 3, 9999])
  func order(onEventLoop: Bool, stopEvery: Int) async throws {
    // Together they exceed the buffer, so reading pauses and resumes.
    let chunks = (0..<300).map { "\($0)," + String(repeating: "x", count: $0 % 3 * 1000) }
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.head)
      for chunk in chunks {
        try await connection.write("\(String(chunk.utf8.count, radix: 16))\r\n\(chunk)\r\n")
      }
      try await connection.write("0\r\n\r\n")
      try await connection.waitForEnd()
    } _: { server in
      try await Self.withResponse(from: server.port, onEventLoop: onEventLoop) { response in
        var (text, calls) = ("", 0)
        func consume(_ bytes: ByteBuffer) -> Bool {
          text += String(buffer: bytes)
          calls += 1
          return !calls.isMultiple(of: stopEvery)
        }
        while try await response.read(while: consume) {
          #expect(calls.isMultiple(of: stopEvery))
          await Task.yield()
        }
        #expect(text == chunks.joined())
      }
    }
  }

  @Test("A chunk is passed on at once, and a truncation throws", arguments: [true, false])
  func truncation(onEventLoop: Bool) async throws {
    let (isReading, isConsumed) = (Signal(), Signal())
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.head)
      await isReading.wait()
      try await connection.write("3\r\none\r\n")
      await isConsumed.wait()
      try await connection.write("3\r\ntwo\r\n")
    } _: { server in
      try await Self.withResponse(from: server.port, onEventLoop: onEventLoop) { response in
        var text = ""
        isReading.send()
        let error = await #expect(throws: HTTPUpstreamError.self) {
          try await response.read {
            text += String(buffer: $0)
            isConsumed.send()
            return true
          }
        }
        #expect(error?.kind == .closed && text == "onetwo")
      }
    }
  }

  @Test("Cancellation ends the read and closes the connection", arguments: [true, false])
  func cancellation(onEventLoop: Bool) async throws {
    let (isConsumed, isClosed) = (Signal(), Signal())
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.head + "3\r\none\r\n")
      try? await connection.waitForEnd()
      isClosed.send()
    } _: { server in
      try await Self.withResponse(from: server.port, onEventLoop: onEventLoop) { response in
        await withThrowingTaskGroup(of: Bool.self) { group in
          group.addTask {
            try await response.read { _ in
              isConsumed.send()
              return true
            }
          }
          await isConsumed.wait()
          group.cancelAll()
          let error = await #expect(throws: HTTPUpstreamError.self) { try await group.next() }
          #expect(error?.kind == .cancelled)
        }
        await isClosed.wait()
      }
    }
  }

  @Test(
    "A delayed cancellation lets the body arrive until the delay is over", arguments: [true, false])
  func delayedCancellation(isInTime: Bool) async throws {
    let isCancelled = Signal()
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(Self.head + "3\r\none\r\n")
      await isCancelled.wait()
      if isInTime { try await connection.write("3\r\ntwo\r\n0\r\n\r\n") }
      try? await connection.waitForEnd()
    } _: { server in
      try await Self.withResponse(
        from: server.port, onEventLoop: true,
        cancellationDelay: isInTime ? .seconds(600) : .milliseconds(1)
      ) { response in
        await withTaskGroup(of: Int?.self) { group in
          group.cancelAll()
          group.addTask {
            isCancelled.send()
            return try? await response.collect(upTo: 100).readableBytes
          }
          #expect(await group.next() == .some(isInTime ? 6 : nil))
        }
      }
    }
  }
}
