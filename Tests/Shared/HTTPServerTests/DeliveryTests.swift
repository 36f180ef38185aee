import Core
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import HTTPServer

/// Responders that must know whether their response reached the client.
@Suite struct DeliveryTests {
  private static let request = "GET / HTTP/1.1\r\nhost: x\r\n\r\n"
  private let isDelivered = Observed<Bool?>(nil)

  private func deliver(_ body: ByteBuffer, _ exchange: HTTPExchange) async throws {
    do {
      try await exchange.deliver(HTTPServerResponseHead(.ok), body)
      isDelivered.update { $0 = true }
    } catch {
      isDelivered.update { $0 = false }
      throw error
    }
  }

  @Test(arguments: [2, 4 << 20], ["keep-alive", "close"])
  func succeedsIfTheClientLeavesAfterTheResponse(size: Int, connection: String) async throws {
    try await TestServer.with {
      $0.allowsHalfClosure = false
    } respond: {
      try await deliver(ByteBuffer(repeating: 0, count: size), $0)
    } _: { server in
      let client = try await server.connect()
      try await client.write("GET / HTTP/1.1\r\nhost: x\r\nconnection: \(connection)\r\n\r\n")
      let text = try await client.text(containing: "\r\n\r\n")
      let headBytes = try #require(Array(text.utf8).firstRange(of: "\r\n\r\n".utf8)).upperBound
      _ = try await client.received.first { $0.count == headBytes + size ? true : nil }
      if connection == "close" {
        _ = try await client.textUntilClosed()
      } else {
        try await client.reset()
      }
      #expect(try await isDelivered.first { $0 } == true)
    }
  }

  @Test func failsIfTheClientLeftWhileTheResponderWorked() async throws {
    let isWorking = Observed(false)
    try await TestServer.with {
      $0.allowsHalfClosure = false
      $0.cancelsOnDisconnect = false
    } respond: { exchange in
      isWorking.update { $0 = true }
      try await exchange.channel.closeFuture.get()
      #expect(!Task.isCancelled)
      try await deliver(ByteBuffer(string: "OK"), exchange)
    } _: { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      _ = try await isWorking.first { $0 ? true : nil }
      try await client.closeWriting()
      #expect(try await isDelivered.first { $0 } == false)
    }
  }

  @Test(arguments: [true, false])
  func failsIfTheClientLeavesOrStallsDuringTheResponse(isLeaving: Bool) async throws {
    try await TestServer.with {
      if !isLeaving { $0.idleTimeout = .seconds(1) }
    } respond: {
      // More than the sockets' buffers hold.
      try await deliver(ByteBuffer(repeating: 0, count: 64 << 20), $0)
    } _: { server in
      let client = try await server.connect(isReading: false)
      try await client.write(Self.request)
      client.readOnce()
      _ = try await client.text(containing: "200 OK")
      if isLeaving { try await client.reset() }
      #expect(try await isDelivered.first { $0 } == false)
    }
  }
}
