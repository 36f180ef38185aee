import NIOCore
import NIOEmbedded
import Testing

@testable import HTTPClient

@Suite struct HTTPProxyTunnelTests {
  /// Records the events that the next handler receives.
  private final class Recorder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    var isActive = false
    var text = ""
    var error: HTTPProxyError?

    func channelActive(context: ChannelHandlerContext) { isActive = true }
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      text += String(buffer: unwrapInboundIn(data))
    }
    func errorCaught(context: ChannelHandlerContext, error: any Error) {
      self.error = error as? HTTPProxyError
    }
  }

  private struct Tunnel {
    let loop = EmbeddedEventLoop()
    let channel: EmbeddedChannel
    let behind = Recorder()

    init(_ proxy: String = "http://proxy:3128", host: String = "a.example") throws {
      let proxy = try #require(HTTPProxy(proxy))
      channel = EmbeddedChannel(loop: loop)
      let tunnel = HTTPProxyTunnel(
        proxy, toHost: host, port: 443, until: loop.now + .seconds(3))
      try channel.pipeline.syncOperations.addHandlers([tunnel, behind])
      try channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 3128)).wait()
    }

    func request() throws -> String {
      try channel.readOutbound(as: ByteBuffer.self).map { String(buffer: $0) } ?? ""
    }

    /// Byte by byte.
    func receive(_ text: String) throws {
      for byte in text.utf8 where channel.isActive {
        try channel.writeInbound(ByteBuffer(bytes: [byte]))
      }
    }
  }

  @Test func sendsConnectAndRemovesItself() throws {
    let tunnel = try Tunnel("http://user:pass@proxy:3128", host: "::1")
    #expect(
      try tunnel.request() == "CONNECT [::1]:443 HTTP/1.1\r\nHost: [::1]:443\r\n"
        + "Proxy-Authorization: Basic dXNlcjpwYXNz\r\n\r\n")
    #expect(!tunnel.behind.isActive)
    try tunnel.receive("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n")
    #expect(tunnel.behind.isActive)
    try tunnel.receive("hello")
    #expect(tunnel.behind.text == "hello")
    #expect(throws: (any Error).self) {
      try tunnel.channel.pipeline.syncOperations.handler(type: HTTPProxyTunnel.self)
    }
    // Its timer is cancelled too.
    tunnel.loop.advanceTime(by: .seconds(10))
    #expect(tunnel.channel.isActive && tunnel.behind.error == nil)
  }

  @Test func forwardsBytesAfterTheResponseHead() throws {
    let tunnel = try Tunnel()
    try tunnel.channel.writeInbound(ByteBuffer(string: "HTTP/1.0 200 OK\r\n\r\nhello"))
    #expect(tunnel.behind.text == "hello")
  }

  @Test(arguments: [
    ("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n", HTTPProxyError.Kind.unauthorized),
    ("HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno", .refused(status: 403)),
    ("HTTP/1.1 101 Switching\r\n\r\n", .refused(status: 101)),
    ("HTTP/1.1 301 Moved\r\n\r\n", .refused(status: 301)),
    ("SSH-2.0-x\r\n\r\n", .malformed), ("HTTP/2 200\r\n\r\n", .malformed),
    ("HTTP/1.1 20\r\n\r\n", .malformed), ("HTTP/1.1 -20\r\n\r\n", .malformed), ("\r\n", .malformed),
    ("HTTP/1.1 200 OK\r\nX: " + String(repeating: "x", count: 17 << 10), .malformed),
  ])
  func reportsAFailedTunnel(_ response: String, _ kind: HTTPProxyError.Kind) throws {
    let tunnel = try Tunnel("http://user:secret@proxy:3128")
    try tunnel.receive(response)
    #expect(tunnel.behind.error?.kind == kind)
    #expect(!tunnel.channel.isActive && !tunnel.behind.isActive && tunnel.behind.text == "")
    let text = tunnel.behind.error?.description ?? ""
    #expect(text.contains("http://proxy:3128") && text.contains("a.example:443"))
    #expect(!text.contains("secret") && !text.contains("Basic"))
  }

  @Test func timesOutASilentProxy() throws {
    let tunnel = try Tunnel()
    tunnel.loop.advanceTime(by: .milliseconds(2999))
    #expect(tunnel.channel.isActive)
    tunnel.loop.advanceTime(by: .milliseconds(1))
    #expect(tunnel.behind.error?.kind == .timedOut)
    #expect(!tunnel.channel.isActive)
  }

  @Test func reportsAProxyThatDisconnects() throws {
    let tunnel = try Tunnel()
    try tunnel.channel.writeInbound(ByteBuffer(string: "HTTP/1.1 200 "))
    try tunnel.channel.close().wait()
    #expect(tunnel.behind.error?.kind == .closed)
  }
}
