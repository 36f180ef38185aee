import Core
import NIOCore
import TestSupport
import Testing

@testable import HTTPServer

/// Connections that must close without waiting for the client's `close_notify`.
@Suite struct TLSCloseTests {
  /// Closes like a TLS handler whose client never sends `close_notify`, but does not encrypt.
  private final class StalledShutdown: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private struct UncleanShutdown: Error {}

    /// Whether a shutdown began while the socket was open. Its timer would keep the connection.
    private let hasBegun: Observed<Bool>

    init(hasBegun: Observed<Bool> = Observed(false)) { self.hasBegun = hasBegun }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
      if context.channel.isActive { hasBegun.update { $0 = true } }
      context.channel.closeFuture.cascade(to: promise)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
      if case ChannelEvent.inputClosed = event { context.fireErrorCaught(UncleanShutdown()) }
      context.fireUserInboundEventTriggered(event)
    }
  }

  private static let request = "GET / HTTP/1.1\r\nhost: x\r\n\r\n"

  @Test func aClientThatLeavesWithoutCloseNotifyIsClosed() async throws {
    let hasBegun = Observed(false)
    let tls: HTTPServer.TLSHandlerFactory = { StalledShutdown(hasBegun: hasBegun) }
    try await TestServer.with({ _ in }, tls: tls, respond: respondOK) { server in
      let client = try await server.connect()
      try await client.write(Self.request)
      _ = try await client.text(containing: "\r\n\r\nOK")
      try await client.closeWriting()
      _ = try await client.textUntilClosed()
      #expect(!hasBegun.current)
    }
  }

  @Test func anEvictedConnectionIsClosed() async throws {
    try await TestServer.with(
      { $0.connections = 1 }, tls: { StalledShutdown() }, respond: respondOK,
      { server in
        // Either may be registered first, and is then evicted by the other.
        let clients = [try await server.connect(), try await server.connect()]
        try await withThrowingTaskGroup(of: String.self) { group in
          for client in clients { group.addTask { try await client.textUntilClosed() } }
          _ = try await group.next()
          group.cancelAll()
        }
        #expect(clients.contains { $0.received.current.isEnded })
        for client in clients { try? await client.closeWriting() }
      })
  }
}
