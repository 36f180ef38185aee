import LocalServers
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketChannelTests {
  /// Collects all bytes until the connection ends.
  private final class Collector: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private var bytes = ByteBuffer()
    private let all: EventLoopPromise<ByteBuffer>

    init(_ all: EventLoopPromise<ByteBuffer>) { self.all = all }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      bytes.writeImmutableBuffer(unwrapInboundIn(data))
    }

    func channelInactive(context: ChannelHandlerContext) { all.succeed(bytes) }
  }

  private func open(
    _ configuration: WebSocketConfiguration = .longTimeouts,
    script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
    _ body: @escaping @Sendable (WebSocketChannel) async throws -> Void
  ) async throws {
    try await withDeadline(.seconds(120), "the test ends") {
      try await withScriptedServer(script) { port in
        let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
        let channel = try await WebSocketChannel.open(
          to: WebSocketURL(host: "127.0.0.1", port: port), configuration: configuration,
          on: eventLoop)
        try await body(channel)
      }
    }
  }

  @Test func theNextHandlerReceivesEveryByteAfterTheHandshake() async throws {
    var configuration = WebSocketConfiguration.longTimeouts
    configuration.subprotocols = ["a", "b"]
    try await open(configuration) { peer in
      let head = try await peer.readHead()
      let key = ScriptedConnection.header("Sec-WebSocket-Key", of: head) ?? ""
      // Data arrives in the same write as the response.
      try await peer.write(
        "HTTP/1.1 101 X\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
          + "Sec-WebSocket-Accept: \(WebSocketKey.accept(key))\r\n"
          + "Sec-WebSocket-Protocol: b\r\n\r\nfirst, ")
      try await peer.write("second")
      _ = try await peer.readMore()
    } _: { opened in
      #expect(opened.subprotocol == "b")
      let all = try await opened.channel.eventLoop.submit {
        let all = opened.channel.eventLoop.makePromise(of: ByteBuffer.self)
        try opened.handOver(to: Collector(all))
        return all.futureResult
      }.get()
      try await opened.channel.setOption(.autoRead, value: true).get()
      try await opened.channel.writeAndFlush(ByteBuffer(string: "enough"))
      #expect(String(buffer: try await all.get()) == "first, second")
    }
  }

  @Test(arguments: [
    "Content-Length: 5\r\n\r\nbusy!",
    "Transfer-Encoding: chunked\r\n\r\n2\r\nbu\r\n3;x=y\r\nsy!\r\n0\r\n\r\n",
  ])
  func aRefusalIsReadThoughTheConnectionStaysOpen(_ rest: String) async throws {
    let error = await webSocketError {
      try await open { peer in
        _ = try await peer.readHead()
        try await peer.write("HTTP/1.1 429 Too Many\r\nRetry-After: 3\r\n" + rest)
        try await peer.waitForEnd()
      } _: { _ in
      }
    }
    #expect(error?.kind == .refused(status: 429))
    #expect(error?.response?.body == "busy!")
    #expect(error?.response?.headers.first(name: "retry-after") == "3")
  }
}
