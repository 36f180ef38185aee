package import NIOCore
import NIOPosix

/// The channel handlers, such as TLS, between the socket and a script.
package struct ScriptedTransport: Sendable {
  let prepare: @Sendable (any Channel) throws -> Void

  /// - Parameter prepare: adds handlers to a new connection, those of TLS say.
  package init(_ prepare: @escaping @Sendable (any Channel) throws -> Void) {
    self.prepare = prepare
  }

  package static let tcp = ScriptedTransport { _ in }
}

/// Runs `body` with the port of a server on 127.0.0.1 that does with each connection what `script`
/// says, and closes it when `script` returns or throws. The server ends with `body`.
package func withScriptedServer<Result: Sendable>(
  on group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
  over transport: ScriptedTransport = .tcp,
  _ script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
  _ body: (_ port: Int) async throws -> Result
) async throws -> Result {
  let listener = try await ConnectionListener(on: group, prepare: transport.prepare)
  return try await listener.run {
    (connection: NIOAsyncChannel<ByteBuffer, ByteBuffer>, _) in
    // What a script throws is the end of its connection and no more: clients leave.
    try? await connection.executeThenClose { inbound, outbound in
      try await script(
        ScriptedConnection(connection.channel, inbound.makeAsyncIterator(), outbound))
    }
  } _: {
    try await body(listener.port)
  }
}
