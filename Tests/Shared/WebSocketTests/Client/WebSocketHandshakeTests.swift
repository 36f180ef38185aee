import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

@testable import WebSocket

@Suite struct WebSocketHandshakeTests {
  private static let key = "dGhlIHNhbXBsZSBub25jZQ=="
  private static let good = [
    "HTTP/1.1 101 Switching Protocols", "upgrade: WebSocket", "connection: keep-alive, Upgrade",
    "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=",
  ]

  /// Returns an active channel that has sent its request.
  private func connect(
    _ configuration: WebSocketConfiguration = .init(),
    completion: @escaping (Result<WebSocketChannel, WebSocketError>) -> Void
  ) throws -> EmbeddedChannel {
    let channel = EmbeddedChannel()
    try WebSocketHandshakeHandler(
      url: WebSocketURL(host: "h", target: "/t?u"), configuration: configuration, key: Self.key,
      completion: completion
    ).install(in: channel.pipeline.syncOperations)
    channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 80), promise: nil)
    return channel
  }

  private final class Forwarder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
  }

  /// Delivers a response byte by byte, and returns what follows a successful upgrade.
  ///
  /// - Returns: Nil if the handshake is still in progress.
  private func receive(_ text: String, isEnd: Bool = false) throws -> String? {
    var result: Result<WebSocketChannel, WebSocketError>?
    let channel = try connect { result = $0 }
    defer { _ = try? channel.finish() }
    for byte in text.utf8 where channel.isActive {
      try channel.writeInbound(ByteBuffer(integer: byte))
    }
    if isEnd { channel.close(promise: nil) }
    channel.embeddedEventLoop.run()
    guard let upgraded = try result?.get() else { return nil }
    #expect(upgraded.subprotocol == nil)
    try upgraded.handOver(to: Forwarder())
    return try channel.readInbound(as: ByteBuffer.self).map { String(buffer: $0) } ?? ""
  }

  private func failure(_ text: String, isEnd: Bool = false) -> WebSocketError? {
    #expect(throws: WebSocketError.self) { try receive(text, isEnd: isEnd) }
  }

  private func response(_ lines: [String]) -> String {
    lines.joined(separator: "\r\n") + "\r\n\r\n"
  }

  @Test func anUpgradePreservesTheFirstFrames() throws {
    let interim = response(["HTTP/1.1 103 Early Hints", "Link: </x>"])
    #expect(try receive(interim + response(Self.good) + "frames") == "frames")
  }

  @Test func aRefusalIsReadWithItsBody() throws {
    let head = ["HTTP/1.1 429 Too Many Requests", "Retry-After: 3"]
    let whole = failure(response(head + ["Content-Length: 5"]) + "busy!")
    let ended = failure(response(head) + "busy!", isEnd: true)
    for refusal in [whole?.response, ended?.response] {
      #expect(refusal?.status == 429)
      #expect(refusal?.headers.first(name: "retry-after") == "3")
      #expect(refusal?.body == "busy!")
    }
    // The client waits only for the part of a long body that it keeps.
    let long = String(repeating: "x", count: 2 << 10)
    #expect(failure(response(head + ["Content-Length: 9999999"]) + long)?.response?.body == long)
  }

  @Test(
    arguments: [
      ["220 mail.test ESMTP"],
      ["HTTP/1.0 101 Switching Protocols"] + good.dropFirst(),
      ["HTTP/1.1 abc"],
      good + ["no colon"],
      good + [" folded: line"],
      good + ["Sec-WebSocket-Extensions: permessage-deflate"],
      good + ["Sec-WebSocket-Protocol: unasked"],
      good.dropLast() + ["Sec-WebSocket-Accept: AAAA"],
      Array(good.dropLast()),
      [good[0], good[1], good[3]],
      [good[0], good[2], good[3]],
      good + ["X: " + String(repeating: "x", count: 20_000)],
    ])
  func invalidResponsesFail(_ lines: [String]) {
    #expect(failure(response(lines))?.kind == .malformed)
  }

  @Test func endlessResponsesFail() {
    let endless = String(repeating: response(["HTTP/1.1 102 Processing"]), count: 100)
    #expect(failure(endless)?.kind == .malformed)
    #expect(failure(String(repeating: "x", count: 20_000))?.kind == .malformed)
  }

  @Test func headersThatWouldBreakTheRequestAreRefused() throws {
    for (name, value) in [
      ("X", "a\r\nY: b"), ("X Y", "a"), ("", "a"), ("Upgrade", "h2c"), ("sec-websocket-key", "a"),
    ] {
      var configuration = WebSocketConfiguration()
      configuration.headers.add(name: name, value: value)
      #expect(configuration.violation != nil)
    }
    var configuration = WebSocketConfiguration()
    configuration.subprotocols = ["a, b"]
    #expect(configuration.violation != nil)
    configuration.subprotocols = ["a"]
    configuration.headers.add(name: "Host", value: "other")
    #expect(configuration.violation == nil)
    let channel = try connect(configuration) { _ in }
    defer { _ = try? channel.finish() }
    let request = String(buffer: try #require(try channel.readOutbound(as: ByteBuffer.self)))
    #expect(request.hasPrefix("GET /t?u HTTP/1.1\r\n"))
    #expect(request.split(separator: "Host: ").count == 2)
  }
}
