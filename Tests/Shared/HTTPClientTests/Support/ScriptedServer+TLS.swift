import LocalServers
import NIOCore
import NIOSSL

extension ScriptedServer {
  /// Runs `body` with a TLS server and the file of its CA certificate.
  static func withTLS(
    _ script: @escaping Script, _ body: (ScriptedServer, TestCertificates) async throws -> Void
  ) async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: try processes.newDirectory("tls"))
      let chain = try NIOSSLCertificate.fromPEMFile(certificates.certificatePath)
      let context = try NIOSSLContext(
        configuration: .makeServerConfiguration(
          certificateChain: chain.map { .certificate($0) },
          privateKey: .privateKey(try NIOSSLPrivateKey(file: certificates.keyPath, format: .pem))))
      try await with(tls: context, script) { server in try await body(server, certificates) }
    }
  }
}

extension ScriptedConnection {
  /// Discards the client's further input below TLS, so that its `close_notify` is ignored.
  ///
  /// - Returns: A signal that fires when the client sends something or closes.
  func ignoreClient() async throws -> Signal {
    let (channel, isReceived) = (channel, Signal())
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.addHandler(InputDiscarder(isReceived), position: .first)
    }.get()
    return isReceived
  }
}

private final class InputDiscarder: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let isReceived: Signal

  init(_ isReceived: Signal) { self.isReceived = isReceived }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) { isReceived.send() }

  func channelInactive(context: ChannelHandlerContext) {
    isReceived.send()
    context.fireChannelInactive()
  }
}
