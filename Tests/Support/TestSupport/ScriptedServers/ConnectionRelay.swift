import Core
import NIOCore
import NIOPosix

/// A TCP proxy that injects network faults between clients and a local server.
package final class ConnectionRelay: Sendable {
  package enum Link: Sendable, Hashable {
    case healthy
    /// Existing and new connections are closed.
    case cut
    /// Requests are delivered; responses are held until the link is healthy again.
    case silent
    /// Responses are delayed.
    case slow(Duration)
  }

  private struct State {
    var link = Link.healthy
    var server: Int?
  }

  package let port: Int
  private let state = Observed(State())

  private init(port: Int) { self.port = port }

  package func set(_ link: Link) { state.update { $0.link = link } }

  /// Relays to the server at `port` from now on.
  ///
  /// - Returns: false if it leads to another already.
  package func forward(to port: Int) -> Bool {
    state.update { state in
      guard state.server == nil else { return false }
      state.server = port
      return true
    }
  }

  /// Runs `body` with `count` relays, which lead nowhere yet.
  package static func with<Result: Sendable>(
    _ count: Int, relays: [ConnectionRelay] = [],
    _ body: ([ConnectionRelay]) async throws -> Result
  ) async throws -> Result {
    guard relays.count < count else { return try await body(relays) }
    let listener = try await ConnectionListener { _ in }
    let relay = ConnectionRelay(port: listener.port)
    return try await listener.run { (client: NIOAsyncChannel<ByteBuffer, ByteBuffer>, _) in
      // An error is the end of a connection, which its client sees.
      try? await relay.carry(client)
    } _: {
      try await with(count, relays: relays + [relay], body)
    }
  }

  /// Returns when one of the sides has ended, or the link is cut.
  private func carry(_ client: NIOAsyncChannel<ByteBuffer, ByteBuffer>) async throws {
    try await client.executeThenClose { requests, toClient in
      guard let port = state.current.server, state.current.link != .cut else { return }
      let server = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        .connect(host: "127.0.0.1", port: port) { channel in
          channel.eventLoop.makeCompletedFuture {
            try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
          }
        }
      try await server.executeThenClose { answers, toServer in
        try await withThrowingTaskGroup(of: Void.self) { group in
          defer { group.cancelAll() }
          group.addTask { for try await bytes in requests { try await toServer.write(bytes) } }
          group.addTask {
            for try await bytes in answers {
              try await self.delay()
              try await toClient.write(bytes)
            }
          }
          group.addTask { try await self.state.first { $0.link == .cut ? () : nil } }
          try await group.next()
        }
      }
    }
  }

  private func delay() async throws {
    if case .slow(let time) = state.current.link { try await Task.sleep(for: time) }
    try await state.first { $0.link == .silent ? nil : () }
  }
}
