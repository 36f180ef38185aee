package import NIOCore
import NIOPosix

/// Listens on a free port of 127.0.0.1, and gives each connection to a task of a test.
///
/// A connection becomes an async channel when it has its task: NIO drops what it has accepted but not
/// handed out when the listener closes, and traps if that is an async channel
/// (https://github.com/apple/swift-nio/issues/2813).
package struct ConnectionListener: Sendable {
  private let listener: NIOAsyncChannel<any Channel, Never>

  package var channel: any Channel { listener.channel }
  package var port: Int { listener.channel.localAddress?.port ?? 0 }

  /// - Parameter prepare: adds handlers to a new connection, on its event loop.
  package init(
    on group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
    prepare: @escaping @Sendable (any Channel) throws -> Void
  ) async throws {
    listener = try await ServerBootstrap(group: group)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.autoRead, value: false)
      .bind(host: "127.0.0.1", port: 0) { channel in
        channel.eventLoop.makeCompletedFuture { () throws -> any Channel in
          try prepare(channel)
          return channel
        }
      }
  }

  /// Runs `body`, and meanwhile `serve` for each connection with its number, from 1. All of it ends
  /// with `body`.
  package func run<Inbound: Sendable, Outbound: Sendable, Result: Sendable>(
    configuration: NIOAsyncChannel<Inbound, Outbound>.Configuration = .init(),
    serving serve: @escaping @Sendable (NIOAsyncChannel<Inbound, Outbound>, Int) async -> Void,
    _ body: () async throws -> Result
  ) async throws -> Result {
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask {
        try await listener.executeThenClose { channels in
          await withDiscardingTaskGroup { connections in
            var count = 0
            // An error here is the end of the listener, which is the end of the test.
            do {
              for try await channel in channels {
                count += 1
                connections.addTask { [count] in
                  let opening = channel.eventLoop.submit { try open(channel, configuration) }
                  if let connection = try? await opening.get() { await serve(connection, count) }
                }
              }
            } catch {}
          }
        }
      }
      defer { tasks.cancelAll() }
      return try await body()
    }
  }

  private func open<Inbound: Sendable, Outbound: Sendable>(
    _ channel: any Channel, _ configuration: NIOAsyncChannel<Inbound, Outbound>.Configuration
  ) throws -> NIOAsyncChannel<Inbound, Outbound> {
    guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
    let connection = try NIOAsyncChannel<Inbound, Outbound>(
      wrappingChannelSynchronously: channel, configuration: configuration)
    try? channel.syncOptions?.setOption(.autoRead, value: true)
    return connection
  }
}
