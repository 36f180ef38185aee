package import Redis

/// What the handshake found out about a server.
package struct ServerInfo: Sendable {
  /// The reply to `HELLO`; nil if the server rejected that command.
  package var hello: RESPValue?
  /// Nil if the server does not report its role, for example without a login.
  package var status: ServerStatus?
  /// The most informative query that the server has not refused on this connection.
  package var statusQuery = StatusQuery.info
  /// The names of the commands that were forbidden or disabled.
  package var refusedCommands: [String] = []

  package var isCluster: Bool { hello?["mode"]?.string == "cluster" }
}

/// Sets up a new Redis connection with `AUTH`, `HELLO`, `SELECT` and a role query.
///
/// With RESP2, a missing login does not fail the handshake. The server then replies to each of the
/// client's commands with `NOAUTH`.
package struct UpstreamHandshake {
  private enum Step { case auth, hello, select, role }

  package enum Action {
    case send(RESPCommand)
    case ready(ServerInfo)
    case refused(String)
  }

  private let version: RESPVersion
  private let database: Int
  /// The commands that precede `HELLO`.
  private var login: [RESPCommand]
  private let checksReplicationLink: Bool
  private var step = Step.auth
  private var needsLogin = false
  private var serverInfo = ServerInfo()

  /// - Parameters:
  ///   - checksReplicationLink: Whether to ask a replica if it is connected to its primary, which
  ///     `HELLO` does not report.
  ///   - beforeLogin: Commands that must succeed first.
  init(
    version: RESPVersion, database: Int, credentials: RedisCredentials?,
    checksReplicationLink: Bool = false, beforeLogin: [RESPCommand] = []
  ) {
    self.checksReplicationLink = checksReplicationLink
    self.version = version
    self.database = database
    login = beforeLogin + (credentials.map { [$0.authCommand] } ?? [])
  }

  mutating func begin() -> Action {
    login.isEmpty ? sendHello() : .send(login.removeFirst())
  }

  package mutating func receive(_ reply: RESPValue) -> Action {
    let error = reply.error
    switch step {
    case .auth:
      if let error { return .refused(withoutPassword(error)) }
      return begin()
    case .hello:
      if let error {
        // A server at its `maxclients` limit sends this for any command, then disconnects.
        guard version == .two, !error.hasPrefix("ERR max number") else { return .refused(error) }
        needsLogin = reply.errorCode == "NOAUTH"
      } else {
        serverInfo.hello = reply
        serverInfo.status = ServerStatus(reply)
      }
      return select()
    case .select:
      if let error { return .refused(error) }
      return queryRole()
    case .role:
      if let fallback = serverInfo.statusQuery.fallback(after: reply) {
        serverInfo.refusedCommands.append(serverInfo.statusQuery.command.name)
        serverInfo.statusQuery = fallback
        return queryRole()
      }
      serverInfo.status = ServerStatus(reply) ?? serverInfo.status
      return .ready(serverInfo)
    }
  }

  /// Redacts an "unknown command" error, which quotes the arguments.
  private func withoutPassword(_ error: String) -> String {
    guard error.hasPrefix("ERR unknown command") else { return error }
    return "ERR the server does not support AUTH"
  }

  private mutating func sendHello() -> Action {
    step = .hello
    return .send(RESPCommand("HELLO", .integer(Int64(version.rawValue))))
  }

  private mutating func select() -> Action {
    guard database != 0 else { return queryRole() }
    step = .select
    return .send(RESPCommand("SELECT", .integer(Int64(database))))
  }

  private mutating func queryRole() -> Action {
    guard !needsLogin else { return .ready(serverInfo) }
    let role = serverInfo.status?.role
    let needsMore = role == nil || (checksReplicationLink && role == .replica)
    guard needsMore, serverInfo.statusQuery != .hello else { return .ready(serverInfo) }
    step = .role
    return .send(serverInfo.statusQuery.command)
  }
}
