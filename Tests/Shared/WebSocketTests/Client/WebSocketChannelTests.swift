import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketChannelTests {
  @Test func theNextHandlerReceivesEveryByteAfterTheHandshake() async throws {
    var configuration = WebSocketConfiguration.longTimeout
    configuration.subprotocols = ["a", "b"]
    try await withChannel(configuration) { peer in
      let head = try await peer.readHead()
      let key = ScriptedRequest(head: head).header("Sec-WebSocket-Key") ?? ""
      // Data arrives in the same write as the response.
      try await peer.write(
        "HTTP/1.1 101 X\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
          + "Sec-WebSocket-Accept: \(WebSocketKey.accept(key))\r\n"
          + "Sec-WebSocket-Protocol: b\r\n\r\nfirst, ")
      try await peer.write("second")
      _ = try await peer.readSome()
    } _: { opened in
      #expect(opened.subprotocol == "b")
      let text = try await readAll(from: opened)
      #expect(text == "first, second")
    }
  }

  @Test func theHandshakeCarriesHeadersAndSubprotocols() async throws {
    var configuration = WebSocketConfiguration.longTimeout
    configuration.headers = ["Authorization": "Bearer secret", "X-Two": "2"]
    configuration.subprotocols = ["realtime", "other"]
    try await withChannel(configuration) { peer in
      let head = try await peer.acceptWebSocket(["Sec-WebSocket-Protocol: other"])
      try await peer.write(head)
      _ = try await peer.readSome()
    } _: { opened in
      #expect(opened.subprotocol == "other")
      let head = try await readAll(from: opened)
      #expect(head.hasPrefix("GET / HTTP/1.1\r\n"))
      #expect(ScriptedRequest(head: head).header("Authorization") == "Bearer secret")
      #expect(ScriptedRequest(head: head).header("X-Two") == "2")
      #expect(ScriptedRequest(head: head).header("Sec-WebSocket-Protocol") == "realtime, other")
      #expect(ScriptedRequest(head: head).header("Sec-WebSocket-Version") == "13")
    }
  }

  @Test(arguments: [
    "Content-Length: 5\r\n\r\nbusy!",
    "Transfer-Encoding: chunked\r\n\r\n2\r\nbu\r\n3;x=y\r\nsy!\r\n0\r\n\r\n",
  ])
  func aRefusalIsReadThoughTheConnectionStaysOpen(_ rest: String) async throws {
    let error = await webSocketError {
      try await withChannel { peer in
        _ = try await peer.readHead()
        try await peer.write("HTTP/1.1 429 Too Many\r\nRetry-After: 3\r\n" + rest)
        try await peer.waitForEnd()
      } _: { _ in
      }
    }
    #expect(error?.kind == .refused(status: 429))
    #expect(error?.response?.body == "busy!")
    #expect(error?.description.contains("busy!") == true)
    #expect(error?.response?.headers.first(name: "retry-after") == "3")
  }
}
