import Core
package import LocalServers
import NIOCore
import NIOPosix
package import NIOSSL

/// A server on a free local port that runs a test's script on each connection.
///
/// ```swift
/// try await ScriptedServer.responding { request in
///   ScriptedResponse(body: "hello")
/// } _: { server in
///   // Send a request to `server.endpoint`, and then look at `server.requests`.
/// }
/// ```
package final class ScriptedServer: Sendable {
  /// Drives one connection, which is closed when this returns or throws.
  package typealias Script = @Sendable (ScriptedConnection) async throws -> Void

  package let port: Int
  /// `host:port`
  package let address: String
  private let listener: any Channel
  private let accepted = Observed(0)
  private let log = Observed<[ScriptedRequest]>([])

  private init(_ listener: any Channel, host: String) {
    self.listener = listener
    port = listener.localAddress?.port ?? 0
    address = "\(host):\(port)"
  }

  package var endpoint: String { "http://\(address)" }

  /// The number of connections accepted so far.
  package var connectionCount: Int { accepted.current }

  /// The requests that scripts have read with ``ScriptedConnection/readRequest()``, in order.
  package var requests: [ScriptedRequest] { log.current }

  /// Waits until at least `count` requests have arrived, and returns all of them.
  @discardableResult
  package func waitForRequests(_ count: Int) async throws -> [ScriptedRequest] {
    try await log.first { $0.count >= count ? $0 : nil }
  }

  package func stopListening() async throws { try await listener.close() }

  /// Runs `body` with a server. The server and its scripts end with `body`.
  package static func with<Result: Sendable>(
    host: String = "127.0.0.1", tls: NIOSSLContext? = nil, _ script: @escaping Script,
    _ body: (ScriptedServer) async throws -> Result
  ) async throws -> Result {
    let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .childChannelOption(.autoRead, value: false)
      .bind(host: host, port: 0) { channel in
        channel.eventLoop.makeCompletedFuture { () throws -> any Channel in
          if let tls {
            try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
          }
          return channel
        }
      }
    let server = ScriptedServer(listener.channel, host: host)
    return try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask {
        try await listener.executeThenClose { channels in
          try await withThrowingDiscardingTaskGroup { connections in
            // An error is the end of the listener. Its connections go on.
            do {
              for try await channel in channels {
                let number = server.accepted.update { count in
                  count += 1
                  return count
                }
                // An error is only the end of one connection, because clients may leave.
                connections.addTask { try? await server.run(script, on: channel, number: number) }
              }
            } catch {}
          }
        }
      }
      defer { tasks.cancelAll() }
      return try await body(server)
    }
  }

  /// Runs `body` with an HTTP server that sends what `respond` returns for each request.
  package static func responding<Result: Sendable>(
    _ respond: @escaping @Sendable (ScriptedRequest) async throws -> ScriptedResponse,
    _ body: (ScriptedServer) async throws -> Result
  ) async throws -> Result {
    let script: Script = { connection in
      while true { try await connection.respond(respond(connection.readRequest())) }
    }
    return try await with(script, body)
  }

  /// Runs `body` with a TLS server and its certificates.
  package static func withTLS<Result: Sendable>(
    requiresClientCertificate: Bool = false, _ script: @escaping Script,
    _ body: (ScriptedServer, TestCertificates) async throws -> Result
  ) async throws -> Result {
    try await withCertificates { certificates in
      let chain = try NIOSSLCertificate.fromPEMFile(certificates.certificatePath)
      var configuration = TLSConfiguration.makeServerConfiguration(
        certificateChain: chain.map { .certificate($0) },
        privateKey: .privateKey(try NIOSSLPrivateKey(file: certificates.keyPath, format: .pem)))
      // This also spares loading the system's authorities.
      configuration.trustRoots = .file(certificates.authorityPath)
      if requiresClientCertificate {
        configuration.certificateVerification = .noHostnameVerification
      }
      return try await with(tls: NIOSSLContext(configuration: configuration), script) { server in
        try await body(server, certificates)
      }
    }
  }

  /// A connection becomes an async channel only when it has its task. NIO drops what it has accepted
  /// but not handed out when the listener closes, and traps if that is an async channel
  /// (https://github.com/apple/swift-nio/issues/2813).
  private func run(_ script: Script, on channel: any Channel, number: Int) async throws {
    let connection = try await channel.eventLoop.submit {
      guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
      // Read ahead very little, so that clients notice a script that does not read.
      let connection = try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
        wrappingChannelSynchronously: channel,
        configuration: .init(backPressureStrategy: .init(lowWatermark: 1, highWatermark: 2)))
      try? channel.syncOptions?.setOption(.autoRead, value: true)
      return connection
    }.get()
    try await connection.executeThenClose { inbound, _ in
      try await script(
        ScriptedConnection(channel, inbound.makeAsyncIterator(), number: number, log: log))
    }
  }
}

/// Runs `body` with the port of a ``ScriptedServer``.
package func withScriptedServer<Result: Sendable>(
  _ script: @escaping ScriptedServer.Script, _ body: (_ port: Int) async throws -> Result
) async throws -> Result {
  try await ScriptedServer.with(script) { try await body($0.port) }
}
