import HTTPClient
import LocalServers
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport
import Testing

@testable import WebSocket

@Suite struct WebSocketProxyTests {
  @Test func aServerWithTLSIsReachedThroughATunnel() async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("tls"))
      let context = try NIOSSLContext(
        configuration: .makeServerConfiguration(
          certificateChain: try NIOSSLCertificate.fromPEMFile(certificates.certificatePath).map {
            .certificate($0)
          }, privateKey: .privateKey(try NIOSSLPrivateKey(file: certificates.keyPath, format: .pem))
        ))
      let transport = ScriptedTransport { channel in
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: context))
      }
      try await withScriptedServer(over: transport, echo) { port in
        try await ConnectProxy.with { proxy in
          var configuration = WebSocketConfiguration.longTimeouts
          configuration.tls = try WebSocketConfiguration.tls(
            authorityFile: certificates.authorityPath)
          configuration.proxy = HTTPProxy("http://127.0.0.1:\(proxy.port)")
          try await withWebSocketConnection(
            to: WebSocketURL(usesTLS: true, host: "localhost", port: port),
            configuration: configuration, on: MultiThreadedEventLoopGroup.singleton
          ) { connection in
            let message = WebSocketMessage.text("through it")
            try await connection.send(message)
            #expect(try await connection.receive() == message)
          }
          #expect(proxy.requests.count == 1)
          #expect(proxy.requests.first?.hasPrefix("CONNECT localhost:\(port) ") == true)
        }
      }
    }
  }

  @Test func aProxyAuthenticationFailureIsReported() async throws {
    let response = "HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n"
    try await ConnectProxy.with(response: response) { proxy in
      var configuration = WebSocketConfiguration.longTimeouts
      configuration.proxy = HTTPProxy("http://user:secret@127.0.0.1:\(proxy.port)")
      let used = configuration
      let error = await webSocketError {
        try await withWebSocketConnection(
          to: WebSocketURL(usesTLS: true, host: "localhost", port: 1), configuration: used,
          on: MultiThreadedEventLoopGroup.singleton
        ) { _ in }
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.contains("407") == true)
      #expect(error?.description.contains("secret") == false)
    }
  }
}
