import Core
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

/// All clients of these tests have the same address, as they do behind a service mesh.
@Suite struct AuthenticatedConnectionTests {
  /// `/TENANT/CLIENT` authenticates. `/stall` does not, and its response never ends.
  @Sendable private static func respond(_ exchange: HTTPExchange) async throws {
    let parts = exchange.request.uri.split(separator: "/").map(String.init)
    guard parts.count == 2 else {
      try exchange.begin(HTTPServerResponseHead(.ok), length: nil)
      try await exchange.write(ByteBuffer(string: "stalled"))
      return try await Task.sleep(for: .seconds(3600))
    }
    try exchange.authenticate(client: parts[1], tenant: parts[0])
    try await exchange.respond(HTTPServerResponseHead(.ok), ByteBuffer(string: "accepted"))
  }

  private static func withServer(
    _ body: @escaping @Sendable (TestServer) async throws -> Void
  ) async throws {
    try await TestServer.with(
      { limits in
        limits.connections = 6
        limits.authentication = .init(anonymousConnections: 2, connectionsPerClient: 2)
      }, respond: respond, body)
  }

  private static func connect(_ server: TestServer, to path: String) async throws -> RawConnection {
    let client = try await server.connect()
    try await client.write("GET \(path) HTTP/1.1\r\nhost: x\r\n\r\n")
    _ = try await client.text(containing: path == "/stall" ? "stalled" : "accepted")
    return client
  }

  /// Sends a last request, and returns how many have been accepted on the connection.
  private static func finish(_ client: RawConnection, path: String) async throws -> Int {
    try await client.write("GET \(path) HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")
    return try await client.textUntilClosed().ranges(of: "accepted").count
  }

  @Test func busyAnonymousConnectionsEvictOnlyEachOther() async throws {
    try await Self.withServer { server in
      let idle = try await Self.connect(server, to: "/a/1")
      var stalled: [RawConnection] = []
      for _ in 0..<10 { stalled.append(try await Self.connect(server, to: "/stall")) }
      for client in stalled.dropLast(2) { _ = try await client.textUntilClosed() }
      let late = try await Self.connect(server, to: "/b/2")
      #expect(try await Self.finish(idle, path: "/a/1") == 2)
      #expect(try await Self.finish(late, path: "/b/2") == 2)
    }
  }

  @Test func aTenantWithManyClientsEvictsOnlyItsOwn() async throws {
    try await Self.withServer { server in
      let other = try await Self.connect(server, to: "/a/other")
      let first = try await Self.connect(server, to: "/b/0")
      for number in 1..<10 { _ = try await Self.connect(server, to: "/b/\(number)") }
      _ = try await first.textUntilClosed()
      #expect(try await Self.finish(other, path: "/a/other") == 2)
    }
  }

  @Test func aClientWithManyConnectionsEvictsOnlyItsOwn() async throws {
    try await Self.withServer { server in
      let other = try await Self.connect(server, to: "/a/other")
      let first = try await Self.connect(server, to: "/a/1")
      for _ in 0..<2 { _ = try await Self.connect(server, to: "/a/1") }
      _ = try await first.textUntilClosed()
      #expect(try await Self.finish(other, path: "/a/other") == 2)
    }
  }

  @Test func aTimerEndsTheWaitForABodyAtItsDeadline() async throws {
    try await TestServer.with { _ in
    } respond: { exchange in
      let deadline = NIODeadline.now() + .milliseconds(50)
      do {
        while try await exchange.nextBodyChunk(deadline: deadline) != nil {}
      } catch HTTPServerError.timedOut {
        try await exchange.respond(HTTPServerResponseHead(.requestTimeout))
      }
    } _: { server in
      let text = try await server.exchange(
        "POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\npart")
      #expect(text.hasPrefix("HTTP/1.1 408 "))
    }
  }
}
