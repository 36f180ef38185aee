import NIOCore
import NIOHTTP1
import Testing
import WebSocket

@Suite struct WebSocketUpgradeRequestTests {
  private static let good: HTTPHeaders = [
    "Host": "h", "Upgrade": "websocket", "Connection": "keep-alive, Upgrade",
    "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
    "Sec-WebSocket-Protocol": "a, b", "sec-websocket-protocol": "c",
  ]

  @Test func aRequestIsRead() throws {
    let offer = try WebSocketUpgradeRequest(
      HTTPRequestHead(version: .http1_1, method: .GET, uri: "/", headers: Self.good))
    #expect(offer.key == "dGhlIHNhbXBsZSBub25jZQ==")
    #expect(offer.subprotocols == ["a", "b", "c"])
  }

  @Test(arguments: [
    ("Connection", "close", 400), ("Sec-WebSocket-Version", "8", 426),
    ("Sec-WebSocket-Key", "short", 400), ("Sec-WebSocket-Protocol", "a b", 400),
  ])
  func invalidUpgradeRequestsAreRejected(_ name: String, _ value: String, _ status: Int) {
    var headers = Self.good
    headers.replaceOrAdd(name: name, value: value)
    let request = HTTPRequestHead(version: .http1_1, method: .GET, uri: "/", headers: headers)
    let violation = #expect(throws: WebSocketUpgradeRequest.ValidationError.self) {
      try WebSocketUpgradeRequest(request)
    }
    #expect(violation?.status == status)
  }

  @Test func closeReasonsAreTruncated() throws {
    for side in [WebSocketSide.client, .server] {
      var frame = ByteBuffer.webSocketClose(1011, String(repeating: "ü", count: 100), sentBy: side)
      let head = try #require(try WebSocketFrameHeader.read(from: &frame, sentBy: side))
      #expect(head.opcode == .close)
      #expect(head.length == frame.readableBytes)
      #expect(frame.readInteger(as: UInt16.self) == 1011)
      #expect(String(buffer: frame) == String(repeating: "ü", count: 61))
    }
  }
}
