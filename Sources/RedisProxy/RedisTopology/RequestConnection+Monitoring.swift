import NIOCore
import Redis
import RedisUpstream

/// The proxy's own queries to a Redis server or a sentinel.
extension RequestConnection {
  /// Ticks without a reply before the connection is closed.
  private static let missedTickLimit = 12

  /// Creates a connection that logs in and sends nothing else by itself.
  ///
  /// - Parameter onClose: Called once, with the reason. Pending queries are dropped.
  convenience init(
    monitoring address: SocketAddress, credentials: RedisCredentials?, manager: UpstreamManager,
    onClose: @escaping (String) -> Void
  ) {
    self.init(
      to: NodeAddress(address), key: UpstreamKey(role: .primary), handshake: nil, manager: manager)
    self.onClose = { failure, _ in onClose(failure?.reason ?? "it is no longer needed") }
    guard let credentials else { return }
    query(credentials.authCommand) { [self] reply in
      // Only the code: the text of an error can repeat the password.
      if let code = reply.errorCode { close(.refused("the login was refused (\(code))")) }
    }
  }

  /// Sends a command. `SUBSCRIBE` must name one channel; its confirmation is the reply.
  func query(_ command: RESPCommand, _ handler: @escaping (RESPValue) -> Void) {
    guard !isClosed else { return }
    send(command.encoded) { if case .reply(let reply) = $0 { handler(reply.parsedReply) } }
  }

  /// Closes the connection if a reply is overdue. Call it every ``ServerMonitor/tickInterval``.
  func tick() {
    guard pendingReplies > 0 else { return }
    check()
    if missedChecks >= Self.missedTickLimit { close(.unreachable("it does not respond")) }
  }
}
