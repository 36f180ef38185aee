import LocalServers
import NIOCore
import NIOSSL

extension ScriptedServer {
  /// Runs `body` with a server whose certificate is of an authority in a file.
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
  /// Keeps from TLS what the client says from here on: its goodbye gets no answer.
  ///
  /// - Returns: what is sent when the client says something, or has closed the connection.
  func ignoreClient() async throws -> Signal {
    let (channel, isHeard) = (channel, Signal())
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.addHandler(Deafness(isHeard), position: .first)
    }.get()
    return isHeard
  }
}

private final class Deafness: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let isHeard: Signal

  init(_ isHeard: Signal) { self.isHeard = isHeard }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) { isHeard.send() }

  func channelInactive(context: ChannelHandlerContext) {
    isHeard.send()
    context.fireChannelInactive()
  }
}
