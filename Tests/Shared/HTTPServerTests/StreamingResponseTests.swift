import Core
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

/// Slow responses, and clients that do not wait for them.
@Suite struct StreamingResponseTests {
  private static let request = "GET / HTTP/1.1\r\nhost: x\r\n\r\n"

  @Test func aSilentResponseGetsHeartbeats() async throws {
    let isEnough = Observed(false)
    try await TestServer.with { _ in
    } respond: { exchange in
      try exchange.begin(HTTPServerResponseHead(.ok), length: nil)
      exchange.keepAlive(with: ByteBuffer(string: "-"), every: .milliseconds(20))
      _ = try await isEnough.first { $0 ? true : nil }
      try await exchange.write(ByteBuffer(string: "end"))
      try await exchange.finish()
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      // The head is sent with the first heartbeat.
      let start = try await client.text(containing: "1\r\n-\r\n1\r\n-\r\n")
      #expect(start.hasPrefix("HTTP/1.1 200 OK\r\n"))
      isEnough.update { $0 = true }
      _ = try await client.text(containing: "3\r\nend\r\n0\r\n\r\n")
      // The next response on the connection gets no heartbeats.
      try await client.write(Self.request)
      _ = try await client.text(containing: "3\r\nend\r\n0\r\n\r\n")
    }
  }

  @Test func aDiscardedResponseGetsNoHeartbeats() async throws {
    try await TestServer.with { _ in
    } respond: { exchange in
      try exchange.begin(HTTPServerResponseHead(.ok), length: nil)
      exchange.keepAlive(with: ByteBuffer(string: "-"), every: .seconds(3600))
      #expect(exchange.isResponseUnsent)
      #expect(exchange.discardUnsentResponse())
      try await exchange.respond(HTTPServerResponseHead(.badGateway), ByteBuffer(string: "no"))
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      let text = try await client.text(containing: "\r\n\r\nno")
      #expect(text.hasPrefix("HTTP/1.1 502 "))
    }
  }

  @Test(arguments: [true, false]) func aHalfCloseGetsTheResponseOrCancelsIt(
    hasResponded: Bool
  ) async throws {
    let hasBegun = Observed(false)
    let isCancelled = Observed(false)
    let hasEnded = Observed(false)
    try await TestServer.with {
      $0.allowsHalfClosure = hasResponded
    } respond: { exchange in
      do {
        hasBegun.update { $0 = true }
        _ = try await hasEnded.first { $0 ? true : nil }
        // The responder is cancelled, or will be when the client's FIN arrives.
        if !hasResponded { try await Task.sleep(for: .seconds(3600)) }
      } catch {
        isCancelled.update { $0 = true }
        throw error
      }
      try await exchange.respond(HTTPServerResponseHead(.ok), ByteBuffer(string: "here"))
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      // A request that has not started by then is never handled.
      if !hasResponded { _ = try await hasBegun.first { $0 ? true : nil } }
      try await client.closeWriting()
      hasEnded.update { $0 = true }
      let text = try await client.textUntilClosed()
      #expect(text.hasSuffix("here") == hasResponded)
      if !hasResponded {
        _ = try await isCancelled.first { $0 ? true : nil }
      }
    }
  }

  @Test func headersWithInvalidNamesAreDropped() {
    var head = HTTPServerResponseHead(.ok)
    head.add(name: "x-model", "a\r\nb: c")
    head.add(name: "bad name", "x")
    head.add(name: "bad\r\nname", "x")
    head.add(name: "", "x")
    #expect(
      String(buffer: head.serialized()) == "HTTP/1.1 200 OK\r\nx-model: a  b: c\r\n\r\n")
  }
}
