import Core
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

/// Chunk extensions and trailers.
@Suite struct BodyFramingTests {
  private static let head = "PUT / HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n"

  /// Responds with the length of the request body.
  @Sendable private static func count(_ exchange: HTTPExchange) async throws {
    var count = 0
    while let bytes = try await exchange.nextBodyChunk() { count += bytes.readableBytes }
    try await exchange.respond(HTTPServerResponseHead(.ok), ByteBuffer(string: "\(count) bytes"))
  }

  @Test func chunkExtensionsAndTrailersAreNotBodyBytes() async throws {
    try await TestServer.with {
      _ in
    } respond: {
      try await Self.count($0)
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.head + "3;a=b;c=\"d\"\r\nxyz\r\n0;e\r\nx-sum: 1\r\n\r\n")
      #expect(try await client.text(containing: "bytes").hasSuffix("\r\n3 bytes"))
    }
  }

  @Test func endlessTrailersAreRefused() async throws {
    try await TestServer.with {
      _ in
    } respond: {
      try await Self.count($0)
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.head + "3\r\nxyz\r\n0\r\n")
      for _ in 0..<64 where !client.received.current.isEnded {
        // The server may close in the middle of it.
        try? await client.write("x: " + String(repeating: "y", count: 8 << 10) + "\r\n")
      }
      let text = try await client.textUntilClosed()
      #expect(!text.contains("200 OK"))
    }
  }

  /// Framing bytes do not reset the idle timeout.
  @Test func anEndlessChunkExtensionTimesOut() async throws {
    try await TestServer.with {
      $0.idleTimeout = .milliseconds(300)
    } respond: {
      try await Self.count($0)
    } _: { server in
      let client = try await server.connect()
      try? await client.write(Self.head + "3;")
      while !client.received.current.isEnded {
        // The server closes in the middle of it.
        try? await client.write(String(repeating: "e", count: 1 << 10))
        try await Task.sleep(for: .milliseconds(5))
      }
      #expect(!client.text.contains("200 OK"))
    }
  }
}
