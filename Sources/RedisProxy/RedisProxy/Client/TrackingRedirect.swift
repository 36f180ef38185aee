import NIOCore
import Redis
import RedisCommands
import RedisUpstream

/// A `CLIENT TRACKING … REDIRECT id` that names one of the proxy's clients.
///
/// The server knows only its own connections. So that client gets a tunnel, and the command gets
/// the tunnel's ID.
struct TrackingRedirect {
  private static let pollInterval = TimeAmount.milliseconds(10)

  private let arguments: CommandArguments
  private let registry: ClientRegistry
  private let manager: UpstreamManager
  private let deadline: NIODeadline
  private let idIndex: Int
  private let target: Int

  /// Returns nil for any other command, or if the sender has yet to log in.
  init?(_ command: ByteBuffer, of sender: ClientHandler) {
    let arguments = CommandArguments(command)
    registry = sender.worker.registry
    manager = sender.manager
    deadline = manager.now + manager.options.connectTimeout
    guard !manager.isCluster, !manager.requiresLogin(sender.router.session.key),
      arguments.has("TRACKING", at: 1),
      let keyword = arguments.words.indices.last(where: { arguments.has("REDIRECT", at: $0) }),
      let target = arguments[keyword + 1].flatMap({ Int($0) })
    else { return nil }
    self.arguments = arguments
    self.target = target
    idIndex = keyword + 1
  }

  /// Passes the command for the server to `completion`. It is unchanged if there is no such client,
  /// or if that client is still in a transaction or blocked at the deadline.
  func resolve(_ completion: @escaping (ByteBuffer) -> Void) {
    let requestTunnel: @Sendable (ProxyWorker) -> [Int64?] = { [target] worker in
      worker.clients.values.filter { $0.id == target }.map { $0.router.requestTunnel() }
    }
    registry.collect(on: manager.eventLoop, requestTunnel) { ids in
      if ids == [nil], manager.now < deadline {
        manager.eventLoop.assumeIsolated().scheduleTask(in: Self.pollInterval) {
          resolve(completion)
        }
        return
      }
      var words = arguments.words.map { RESPArgument.bytes($0) }
      if case let id?? = ids.first { words[idIndex] = .integer(id) }
      completion(RESPCommand("CLIENT", arguments: Array(words.dropFirst())).encoded)
    }
  }
}
