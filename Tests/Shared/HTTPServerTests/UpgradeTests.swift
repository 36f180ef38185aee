import Core
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

/// Protocol upgrades.
@Suite struct UpgradeTests {
  private static let request =
    "GET / HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n"

  /// Echoes each read twice.
  private final class Echo: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      let bytes = unwrapInboundIn(data)
      context.write(wrapOutboundOut(bytes), promise: nil)
      context.write(wrapOutboundOut(bytes), promise: nil)
    }

    /// Flush once per read cycle, as relays do.
    func channelReadComplete(context: ChannelHandlerContext) { context.flush() }
  }

  @Sendable private static func echo(_ exchange: HTTPExchange) async throws {
    var head = HTTPServerResponseHead(.switchingProtocols)
    head.add("upgrade", "echo")
    try exchange.upgrade(head, to: [Echo()])
  }

  @Test func bytesAfterTheRequestGoToTheNewProtocol() async throws {
    try await TestServer.with { _ in
    } respond: {
      try await Self.echo($0)
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request + "early ")
      let head = try await client.text(containing: "early early ")
      #expect(head.hasPrefix("HTTP/1.1 101 Switching Protocols\r\nupgrade: echo\r\n"))
      #expect(head.contains("\r\nconnection: upgrade\r\n\r\nearly early "))
      try await client.write("GET / HTTP/1.1\r\n\r\n")
      _ = try await client.text(containing: "GET / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\n\r\n")
    }
  }

  @Test func httpTimeoutsEndWithTheUpgrade() async throws {
    try await TestServer.with {
      $0.idleTimeout = .milliseconds(300)
      $0.headTimeout = .milliseconds(300)
    } respond: {
      try await Self.echo($0)
    } _: { server in
      // Until the upgrade, the timeouts apply and may close the connection.
      let client: RawConnection = try await eventually("a connection is upgraded") {
        let client = try await server.connect()
        try? await client.write(Self.request)
        let response = try? await client.text(containing: "101 Switching")
        return response == nil ? nil : client
      }
      // Wait longer than both timeouts, as measured by another connection.
      let other = try await server.connect()
      _ = try await other.textUntilClosed()
      try await client.write("late ")
      _ = try await client.text(containing: "late late ")
    }
  }

  @Test func shutdownWaitsForUpgradedConnections() async throws {
    let client = Observed<RawConnection?>(nil)
    try await TestServer.with { _ in
    } respond: {
      try await Self.echo($0)
    } _: { server in
      let connection = try await server.connect()
      try await connection.write(Self.request)
      _ = try await connection.text(containing: "101")
      client.update { $0 = connection }
      await server.stop()
      try await connection.write("still ")
      _ = try await connection.text(containing: "still still ")
      try await connection.reset()
    }
  }

  @Test func anOrdinaryRequestCannotBeUpgraded() async throws {
    try await TestServer.with { _ in
    } respond: { exchange in
      do {
        try await Self.echo(exchange)
      } catch HTTPServerError.closed {
        try await exchange.respond(HTTPServerResponseHead(.badRequest), ByteBuffer(string: "no"))
      }
    } _: { server in
      let response = try await server.exchange("GET / HTTP/1.0\r\nhost: x\r\n\r\n")
      #expect(response.hasPrefix("HTTP/1.1 400 "))
    }
  }

  /// The server does not wait for a client that disconnects before the upgrade.
  @Test(arguments: [true, false])
  func aDisconnectBeforeTheUpgradeCancelsTheResponder(_ isHalfClosed: Bool) async throws {
    let stage = Observed("")
    try await TestServer.with { _ in
    } respond: { exchange in
      stage.update { $0 = "waits" }
      try? await Task.sleep(for: .seconds(600))
      stage.update { $0 = Task.isCancelled ? "cancelled" : "slept" }
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      _ = try await stage.first { $0 == "waits" ? true : nil }
      if isHalfClosed { try await client.closeWriting() } else { try await client.reset() }
      #expect(try await stage.first { $0 == "waits" ? nil : $0 } == "cancelled")
    }
  }

  /// Input that arrives before the upgrade is not buffered without limit.
  @Test func inputBeforeTheUpgradeIsBounded() async throws {
    let stage = Observed(0)
    try await TestServer.with { _ in
    } respond: { exchange in
      _ = try await stage.first { $0 == 1 ? true : nil }
      let handler = try exchange.channel.pipeline.syncOperations.handler(
        type: HTTPConnectionHandler.self)
      while handler.state.isInputOpen { await Task.yield() }
      #expect(throws: HTTPServerError.closed) {
        try exchange.upgrade(HTTPServerResponseHead(.switchingProtocols), to: [Echo()])
      }
      stage.update { $0 = 2 }
      throw HTTPServerError.closed
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      for _ in 0..<16 { try await client.write(String(repeating: "x", count: 64 << 10)) }
      stage.update { $0 = 1 }
      _ = try await stage.first { $0 == 2 ? true : nil }
    }
  }
}
