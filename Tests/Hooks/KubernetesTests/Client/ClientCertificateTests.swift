import HTTPClient
import LocalServers
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: client certificates")
struct ClientCertificateTests {
  @Test("The client presents its certificate when the server requests one")
  func mutualTLS() async throws {
    try await ScriptedServer.withTLS(requiresClientCertificate: true) { connection in
      _ = try await connection.readRequest()
      try await connection.respond(.init(body: "{}"))
    } _: { server, files in
      var clientConfiguration = KubernetesConfiguration(
        server: HTTPOrigin(usesTLS: true, host: "127.0.0.1", port: server.port))
      clientConfiguration.authorities = .bytes(Array(files.authority.utf8))
      let refusal = await response(clientConfiguration)
      #expect(refusal == nil)
      let identity = try files.issue(commonName: "me")
      clientConfiguration.certificate = (
        .bytes(Array(identity.certificate.utf8)), .bytes(Array(identity.key.utf8))
      )
      let response = await response(clientConfiguration)
      #expect(response == Array("{}".utf8))
    }
  }

  private func response(_ clientConfiguration: KubernetesConfiguration) async -> [UInt8]? {
    let client = KubernetesClient(
      clientConfiguration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      readFile: { _ in [] })
    return try? await client.perform(.init(target: "/"))
  }
}
