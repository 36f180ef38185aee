import Testing

@testable import WebSocket

@Suite struct WebSocketURLTests {
  @Test func validURLsAreParsed() throws {
    let plain = try #require(WebSocketURL("ws://example.test/a/b?c=d"))
    #expect(plain == WebSocketURL(host: "example.test", port: 80, target: "/a/b?c=d"))
    #expect(plain.authority == "example.test")
    // The query may hold a token.
    #expect(plain.description == "ws://example.test/a/b")
    let secure = try #require(WebSocketURL("WSS://[::1]:8443"))
    #expect(secure == WebSocketURL(usesTLS: true, host: "::1", port: 8443, target: "/"))
    #expect(secure.authority == "[::1]:8443")
    #expect(WebSocketURL("https://host")?.port == 443)
    #expect(WebSocketURL("ws://host?token=x")?.target == "/?token=x")
  }

  @Test(
    arguments: [
      "", "host", "ftp://host", "ws://", "ws://:80/", "ws://host:0/", "ws://host:65536/",
      "ws://user:secret@host/", "ws://host/#part", "ws://ho st/", "ws://::1/", "ws://[::1/",
      "ws://host/\r\nX: y",
    ])
  func invalidURLsAreRejected(_ text: String) {
    #expect(WebSocketURL(text) == nil)
  }

  @Test func theTargetIsNotReencoded() {
    let target = #"/a|b?token=a%2Bb&c[]=1&launch={"headless":true}"#
    #expect(WebSocketURL("ws://h" + target)?.target == target)
  }
}
