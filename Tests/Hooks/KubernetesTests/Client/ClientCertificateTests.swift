import HTTPClient
import LocalServers
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: client certificates")
struct ClientCertificateTests {
  @Test("The client presents its certificate when the server requests one")
  func mutualTLS() async throws {
    try await withLocalProcesses { processes in
      let files = try TestCertificates(directory: try processes.newDirectory("tls"))
      var configuration = TLSConfiguration.makeServerConfiguration(
        certificateChain: try NIOSSLCertificate.fromPEMFile(files.certificatePath).map {
          .certificate($0)
        }, privateKey: .privateKey(try NIOSSLPrivateKey(file: files.keyPath, format: .pem)))
      configuration.trustRoots = .file(files.authorityPath)
      configuration.certificateVerification = .noHostnameVerification
      let context = try NIOSSLContext(configuration: configuration)
      let transport = ScriptedTransport { channel in
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: context))
      }
      let me = try files.issue(commonName: "me")
      try await withScriptedServer(over: transport) { connection in
        _ = try await connection.readHead()
        try await connection.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
      } _: { port in
        var access = KubernetesConfiguration(
          server: HTTPOrigin(usesTLS: true, host: "127.0.0.1", port: port))
        access.authorities = .bytes(Array(files.authority.utf8))
        let refusal = await response(access)
        #expect(refusal == nil)
        access.certificate = (.bytes(Array(me.certificate.utf8)), .bytes(Array(me.key.utf8)))
        let response = await response(access)
        #expect(response == Array("{}".utf8))
      }
    }
  }

  private func response(_ access: KubernetesConfiguration) async -> [UInt8]? {
    let client = KubernetesClient(
      access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: { _ in [] })
    return try? await client.perform(.init(target: "/"))
  }
}
