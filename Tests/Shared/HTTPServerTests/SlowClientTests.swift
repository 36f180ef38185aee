import Core
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

@Suite struct SlowClientTests {
  private static let size = 24 << 20
  private static let request = "GET / HTTP/1.1\r\nhost: x\r\n\r\n"

  /// Writes the whole body at once, so that most of it waits in the channel.
  @Sendable private static func respondWithLargeBody(_ exchange: HTTPExchange) async throws {
    try await exchange.respond(
      HTTPServerResponseHead(.ok), ByteBuffer(repeating: UInt8(ascii: "x"), count: size))
  }

  @Test func aSlowReaderOutlastsTheIdleTimeout() async throws {
    try await TestServer.with {
      $0.bufferedBytes = 64 << 20
      // Longer than a busy machine may stall the client.
      $0.idleTimeout = .seconds(5)
    } respond: {
      try await Self.respondWithLargeBody($0)
    } _: { server in
      let client = try await server.connect(isReading: false)
      try await client.write(Self.request)
      // The server closes a stuck connection after at most twice the timeout.
      for _ in 0..<44 {
        client.readOnce()
        try await Task.sleep(for: .milliseconds(250))
      }
      #expect(client.received.current.count < Self.size, "the response is still being sent")
      try await client.resumeReading()
      let received = try await client.received.first {
        $0.isEnded || $0.count > Self.size ? $0.count : nil
      }
      #expect(received > Self.size)
    }
  }

  @Test func aConnectionWithAnUnsentResponseIsNotEvicted() async throws {
    try await TestServer.with {
      $0.bufferedBytes = 64 << 20
      $0.connections = 1
    } respond: {
      try await Self.respondWithLargeBody($0)
    } _: { server in
      let client = try await server.connect(isReading: false)
      try await client.write(Self.request)
      client.readOnce()
      _ = try await client.text(containing: "200 OK")
      let other = try await server.connect().textUntilClosed()
      #expect(other == "")
      try await client.resumeReading()
      _ = try await client.received.first { $0.count > Self.size ? true : nil }
    }
  }

  @Test func shutdownFlushesResponsesAndStartsNoRequest() async throws {
    try await TestServer.with {
      $0.bufferedBytes = 64 << 20
    } respond: {
      try await Self.respondWithLargeBody($0)
    } _: { server in
      let client = try await server.connect(isReading: false)
      try await client.write(Self.request)
      client.readOnce()
      _ = try await client.text(containing: "200 OK")
      await server.stop()
      try await client.write(Self.request)
      try await client.resumeReading()
      let count = try await client.received.first { $0.isEnded ? $0.count : nil }
      // If the second request arrived before the shutdown, its response is complete.
      #expect(count > Self.size)
      #expect(count % Self.size < 4096)
    }
  }

  @Test func stalledClientsAreEvicted() async throws {
    try await TestServer.with {
      $0.connections = 2
      $0.evictionTime = .milliseconds(200)
    } respond: { exchange in
      while try await exchange.nextBodyChunk() != nil {}
      try await respondOK(exchange)
    } _: { server in
      let stalled = [try await server.connect(), try await server.connect()]
      for client in stalled {
        try await client.write("PUT / HTTP/1.1\r\nhost: x\r\ncontent-length: 5\r\n\r\na")
      }
      var text = ""
      while !text.hasSuffix("OK") {
        try await Task.sleep(for: .milliseconds(50))
        text =
          (try? await server.exchange("GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n"))
          ?? ""
      }
    }
  }

  @Test func aSlowHeadTimesOut() async throws {
    try await TestServer.with {
      $0.headTimeout = .milliseconds(500)
    } respond: {
      try await respondOK($0)
    } _: { server in
      // If the timeout precedes the first byte, the server closes without a response.
      let response: String = try await eventually("the server sees the start of a head") {
        let client = try await server.connect()
        try? await client.write("GET / HTTP/1.1\r\nhost: x\r\na: ")
        while client.text.isEmpty, !client.received.current.isEnded {
          try? await client.write("b")
          try await Task.sleep(for: .milliseconds(20))
        }
        return client.text.isEmpty ? nil : client.text
      }
      #expect(response.hasPrefix("HTTP/1.1 408 "))
      #expect(server.refusals.current == [408])
    }
  }

  @Test func aSilentConnectionIsClosed() async throws {
    try await TestServer.with {
      $0.headTimeout = .milliseconds(300)
    } respond: {
      try await respondOK($0)
    } _: { server in
      let text = try await server.connect().textUntilClosed()
      #expect(text == "")
    }
  }
}
