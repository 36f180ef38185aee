import Core
import NIOCore
import NIOPosix

/// An HTTP proxy on this machine that opens tunnels (RFC 9110, section 9.3.6).
package final class ConnectProxy: Sendable {
  package let port: Int
  private let heads: Observed<[String]>

  private init(_ port: Int, _ heads: Observed<[String]>) {
    self.port = port
    self.heads = heads
  }

  /// The heads of all requests, in the order in which they came.
  package var requests: [String] { heads.current }

  /// Runs `body` with a proxy whose tunnels lead to ports of this machine, whatever host is asked for.
  ///
  /// - Parameters:
  ///   - response: What it says before it relays; it ends the connection unless that is a success.
  ///   - destination: The port of every tunnel, instead of the one that is asked for.
  package static func with<Result: Sendable>(
    response: String = "HTTP/1.1 200 Connection established\r\n\r\n", destination: Int? = nil,
    _ body: (ConnectProxy) async throws -> Result
  ) async throws -> Result {
    let heads = Observed<[String]>([])
    return try await withScriptedServer { peer in
      let head = try await peer.readHead()
      heads.update { $0.append(head) }
      try await peer.write(response)
      let port = head.prefix { $0 != "\r" }.split(separator: " ").dropFirst().first?
        .split(separator: ":").last.flatMap { Int($0) }
      guard response.hasPrefix("HTTP/1.1 2"), let port else { return }
      try await relay(peer, to: destination ?? port)
    } _: { port in
      try await body(ConnectProxy(port, heads))
    }
  }

  /// Returns when one of the sides has ended its own.
  private static func relay(_ peer: ScriptedConnection, to port: Int) async throws {
    let server = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .connect(host: "127.0.0.1", port: port) { channel in
        channel.eventLoop.makeCompletedFuture {
          try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
        }
      }
    let client = peer.channel
    try await server.executeThenClose { inbound, outbound in
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask {
          for try await bytes in inbound { try await client.writeAndFlush(bytes) }
          try await client.close()
        }
        while let bytes = try await peer.readSome() { try await outbound.write(bytes) }
        group.cancelAll()
      }
    }
  }
}
