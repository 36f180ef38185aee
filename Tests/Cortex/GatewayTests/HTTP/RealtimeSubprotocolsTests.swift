import NIOHTTP1
import Testing
import WebSocket

@testable import Gateway

@Suite struct RealtimeSubprotocolsTests {
  @Test func keyInASubprotocolOverridesHeaders() {
    let headers: HTTPHeaders = [
      "Authorization": "Bearer other", "x-api-key": "third",
      "Sec-WebSocket-Protocol": "realtime, openai-insecure-api-key.sk-1",
      "sec-websocket-protocol": "openai-project.p,v1",
    ]
    let credentials = RealtimeSubprotocols.credentials(headers)
    #expect(credentials["authorization"] == ["Bearer sk-1"])
    #expect(!credentials.contains(name: "x-api-key"))
    #expect(
      RealtimeSubprotocols.forwarded(WebSocketUpgradeRequest.subprotocols(headers)) == [
        "realtime", "v1",
      ])
    let plain: HTTPHeaders = ["Authorization": "Bearer a", "Sec-WebSocket-Protocol": "realtime"]
    #expect(RealtimeSubprotocols.credentials(plain) == plain)
  }
}
