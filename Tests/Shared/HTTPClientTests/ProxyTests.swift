import HTTPClient
import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@Suite("Upstream: through a proxy")
struct ProxyTests {
  private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

  private func proxy(_ port: Int) throws -> HTTPProxy {
    try #require(HTTPProxy("http://user:secret@127.0.0.1:\(port)"))
  }

  /// Runs `body` with a proxy, the port of a server with TLS, and the file of its CA.
  private func withTunnel(
    _ body: @escaping @Sendable (ConnectProxy, Int, String) async throws -> Void
  ) async throws {
    try await ScriptedServer.withTLS { connection in
      while try await connection.nextHead() != nil { try await connection.write(Self.ok) }
    } _: { server, certificates in
      try await ConnectProxy.with { try await body($0, server.port, certificates.authorityPath) }
    }
  }

  @Test("A server with TLS is reached through a tunnel, which later requests reuse")
  func tunnel() async throws {
    try await withTunnel { proxy, port, authority in
      let used = try self.proxy(proxy.port)
      try await withUpstream(
        port, tls: true, host: "localhost",
        {
          $0.caFile = authority
          $0.proxy = used
        }
      ) { upstream in
        for _ in 0..<3 {
          let response = try await upstream.get()
          #expect(response == "200 ok")
        }
      }
      let target = "localhost:\(port)"
      #expect(
        proxy.requests == [
          "CONNECT \(target) HTTP/1.1\r\nHost: \(target)\r\n"
            + "Proxy-Authorization: Basic dXNlcjpzZWNyZXQ="
        ])
    }
  }

  @Test(
    "A server behind a proxy needs a trusted certificate for its own name or address",
    arguments: [
      ("::1", true, nil), ("127.0.0.1", true, nil), ("192.0.2.1", true, "failedToValidateHostname"),
      ("localhost", true, nil), ("other.test", true, "failedToValidateHostname"),
      ("::1", false, "CERTIFICATE_VERIFY_FAILED"),
    ] as [(String, Bool, String?)])
  func address(_ host: String, isTrusted: Bool, expected: String?) async throws {
    try await withTunnel { proxy, port, authority in
      let used = try self.proxy(proxy.port)
      try await withUpstream(
        port, tls: true, host: host,
        {
          $0.caFile = isTrusted ? authority : nil
          $0.proxy = used
        }
      ) { upstream in
        let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
        guard let expected else { return #expect(error == nil) }
        #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
      }
    }
  }

  @Test(
    "A failed tunnel is reported without the password",
    arguments: [
      ("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n", "407"),
      ("HTTP/1.1 403 Forbidden\r\n\r\n", "status 403"), ("SSH-2.0-x\r\n\r\n", "not valid HTTP"),
      ("HTTP/1.1 200", "closed the connection"), ("", "closed the connection"),
      // The proxy disconnects where TLS should begin.
      ("HTTP/1.1 200 OK\r\n\r\n", "cannot connect"),
    ])
  func refusals(_ response: String, _ expected: String) async throws {
    try await ScriptedServer.with { connection in
      _ = try await connection.nextHead()
      try await connection.write(response)
    } _: { server in
      let used = try proxy(server.port)
      try await withUpstream(1, tls: true, { $0.proxy = used }) { upstream in
        let error = await upstream.failure(HTTPUpstreamRequest(.POST, "/"))
        #expect(error?.kind == .notConnected)
        #expect(error?.mayHaveBeenProcessed == false)
        let text = error?.description ?? ""
        #expect(text.contains(expected), "\(text)")
        #expect(!text.contains("secret") && !text.contains("dXNlcjpzZWNyZXQ"))
      }
    }
  }

  @Test("A silent or missing proxy fails within the connect timeout")
  func silent() async throws {
    try await ScriptedServer.with { connection in
      try await connection.waitForEnd()
    } _: { server in
      let used = try proxy(server.port)
      try await withUpstream(
        1, tls: true,
        {
          $0.proxy = used
          $0.connectTimeout = .milliseconds(300)
        }
      ) { upstream in
        // The same timeout may fire earlier, while TCP connects.
        let message: String = try await eventually("the proxy is reached") {
          let error = await upstream.failure(HTTPUpstreamRequest(.GET, "/"))
          #expect(error?.kind == .notConnected)
          let message = error?.description ?? ""
          return message.contains("Connect timeout") ? nil : message
        }
        #expect(message.contains("did not respond in time"))
      }
    }
    let unreachable = try proxy(1)
    try await withUpstream(1, tls: true, { $0.proxy = unreachable }) { upstream in
      #expect(await upstream.failure(HTTPUpstreamRequest(.GET, "/"))?.kind == .notConnected)
    }
  }

  @Test("A server without TLS is reached directly")
  func plain() async throws {
    try await ScriptedServer.with { connection in
      while try await connection.nextHead() != nil { try await connection.write(Self.ok) }
    } _: { server in
      let unreachable = try proxy(1)
      try await withUpstream(server.port, { $0.proxy = unreachable }) { upstream in
        let response = try await upstream.get()
        #expect(response == "200 ok")
      }
    }
  }
}
