import ChromeDevTools
import Core
import DevToolsTestSupport
import JSON
import LocalServers
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing
import WebSocket

@testable import WebTools

@Suite struct BrowserEndpointTests {
  /// The token is sent with discovery and with the upgrade, but never to another origin.
  @Test func theTokenGoesToItsOwnHostOnly() async throws {
    let heads = Observed<[String]>([])
    try await withScriptedServer { peer in
      let head = try await peer.readHead()
      heads.update { $0.append(head) }
      let host = ScriptedRequest(head: head).header("Host") ?? ""
      let response =
        head.hasPrefix("GET /prefix/json/version?x=1 ")
        ? #"{"webSocketDebuggerUrl":"ws://\#(host)/prefix/devtools/browser/1"}"# : "{}"
      try await peer.respond(.init(body: response))
      try await peer.waitForEnd()
    } _: { port in
      let endpoint = BrowserEndpoint("http://127.0.0.1:\(port)/prefix?x=1", token: "secret")
      let group = MultiThreadedEventLoopGroup.singleton
      let url = try await endpoint.webSocketURL(timeout: .seconds(120), on: group)
      #expect(url.target == "/prefix/devtools/browser/1")
      let head = try #require(heads.current.first)
      #expect(ScriptedRequest(head: head).header("Authorization") == "Bearer secret")
      func token(_ address: String, for text: String) throws -> String? {
        let endpoint = BrowserEndpoint(address, token: "secret")
        return endpoint.authorized(CDPConfiguration(), for: try #require(WebSocketURL(text)))
          .webSocket.headers.first(name: "Authorization")
      }
      #expect(try token("http://a.test/", for: "ws://a.test/b") == "Bearer secret")
      #expect(try token("ws://a.test/", for: "ws://a.test/") == "Bearer secret")
      #expect(try token("http://a.test/", for: "ws://b.test/") == nil)
      #expect(try token("http://a.test/", for: "ws://a.test:81/") == nil)
      #expect(try token("https://a.test/", for: "ws://a.test:443/") == nil)
      // A server that returns no WebSocket URL.
      let other = BrowserEndpoint("http://127.0.0.1:\(port)")
      let error = await cdpError {
        _ = try await other.webSocketURL(timeout: .seconds(120), on: group)
      }
      #expect(error?.kind == .malformed)
    }
  }

  @Test(
    arguments: [
      ("HTTP/1.1 429 X\r\nContent-Length: 4\r\n\r\nfull", CDPError.Kind.busy),
      ("HTTP/1.1 401 X\r\nContent-Length: 0\r\n\r\n", .notConnected),
      ("HTTP/1.1 200 X\r\nContent-Length: 4\r\n\r\nnone", .malformed),
      ("SSH-2.0\r\n\r\n", .notConnected), ("", .notConnected),
    ])
  func discoveryFailuresAreClassified(_ response: String, _ kind: CDPError.Kind) async throws {
    let error = await cdpError {
      try await withScriptedServer { peer in
        _ = try await peer.readHead()
        try await peer.write(response)
        if !response.isEmpty { try await peer.waitForEnd() }
      } _: { port in
        _ = try await Browser.connect(
          to: BrowserEndpoint("http://127.0.0.1:\(port)"), on: MultiThreadedEventLoopGroup.singleton
        )
      }
    }
    #expect(error?.kind == kind)
  }

  @Test func anInvalidAddressIsAConfigurationError() async throws {
    let error = await cdpError {
      _ = try await Browser.connect(
        to: BrowserEndpoint("nowhere"), on: MultiThreadedEventLoopGroup.singleton)
    }
    #expect(error?.kind == .configuration)
  }
}
