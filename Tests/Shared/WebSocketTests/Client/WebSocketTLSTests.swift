import HTTPClient
import LocalServers
import NIOCore
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketTLSTests {
  @Test func theServerCertificateIsVerified() async throws {
    try await ScriptedServer.withTLS(greet) { server, certificates in
      let port = server.port
      for host in ["localhost", "127.0.0.1"] {
        let opened = try await openChannel(
          to: WebSocketURL(usesTLS: true, host: host, port: port), .trusting(certificates))
        let text = try await readAll(from: opened)
        #expect(text == "hello")
      }
      let other = try TestCertificates(directory: certificates.directory + "/other")
      let error = await webSocketError {
        _ = try await openChannel(
          to: WebSocketURL(usesTLS: true, host: "localhost", port: port), .trusting(other))
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.contains("TLS") == true)
    }
  }

  @Test func aServerWithTLSIsReachedThroughATunnel() async throws {
    try await ScriptedServer.withTLS(greet) { server, certificates in
      try await ConnectProxy.with { proxy in
        var configuration = try WebSocketConfiguration.trusting(certificates)
        configuration.proxy = HTTPProxy("http://127.0.0.1:\(proxy.port)")
        let opened = try await openChannel(
          to: WebSocketURL(usesTLS: true, host: "localhost", port: server.port), configuration)
        let text = try await readAll(from: opened)
        #expect(text == "hello")
        #expect(proxy.requests.count == 1)
        #expect(proxy.requests.first?.hasPrefix("CONNECT localhost:\(server.port) ") == true)
      }
    }
  }

  @Test func aProxyAuthenticationFailureIsReported() async throws {
    let response = "HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n"
    try await ConnectProxy.with(response: response) { proxy in
      var configuration = WebSocketConfiguration.longTimeout
      configuration.proxy = HTTPProxy("http://user:secret@127.0.0.1:\(proxy.port)")
      let used = configuration
      let error = await webSocketError {
        _ = try await openChannel(to: WebSocketURL(usesTLS: true, host: "localhost", port: 1), used)
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.contains("407") == true)
      #expect(error?.description.contains("secret") == false)
    }
  }
}
