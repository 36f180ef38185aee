package import Redis

/// What the handshake found out about a server.
package struct ServerInfo: Sendable {
  /// The reply to `HELLO`; nil if the server rejected that command.
  package var hello: RESPValue?
  /// Nil if the server does not report its role, for example without a login.
  package var status: ServerStatus?
  /// `run_id`, which identifies the server's process; nil if it was not asked for or not told.
  package var runID: String?
  /// Whether a script or the loading of its data kept the server from telling.
  package var isBusy = false
  /// The most informative query that the server has not refused on this connection.
  package var statusQuery = StatusQuery.info
  /// The names of the commands that were forbidden or disabled.
  package var refusedCommands: [String] = []

  package var isCluster: Bool { hello?["mode"]?.string == "cluster" }
}

/// Sets up a new Redis connection with `AUTH`, `SELECT`, `HELLO` and a role query.
///
/// With RESP2, a missing login does not fail the handshake. The server then replies to each of the
/// client's commands with `NOAUTH`.
package struct UpstreamHandshake {
  private enum Step { case setup, hello, role, runID }

  package enum Action {
    case send(RESPCommand)
    case ready(ServerInfo)
    case refused(String)
  }

  var asksForRunID = false
  private let version: RESPVersion
  /// The commands before `HELLO` that have no reply yet.
  private var setup: [RESPCommand]
  private let checksReplicationLink: Bool
  private var step = Step.setup
  private var serverInfo = ServerInfo()

  /// - Parameters:
  ///   - setup: The `AUTH` and `SELECT` commands, which must all succeed.
  ///   - checksReplicationLink: Whether to ask a replica if it is connected to its primary, which
  ///     `HELLO` does not report.
  init(version: RESPVersion, setup: [RESPCommand], checksReplicationLink: Bool = false) {
    self.version = version
    self.setup = setup
    self.checksReplicationLink = checksReplicationLink
  }

  mutating func begin() -> Action {
    if let command = setup.first { return .send(command) }
    step = .hello
    return .send(RESPCommand("HELLO", .integer(Int64(version.rawValue))))
  }

  package mutating func receive(_ reply: RESPValue) -> Action {
    switch step {
    case .setup:
      let command = setup.removeFirst()
      guard let error = reply.error else { return begin() }
      // An "unknown command" error quotes the arguments.
      let quotesPassword = command.name == "AUTH" && error.hasPrefix("ERR unknown command")
      return .refused(quotesPassword ? "ERR the server does not support AUTH" : error)
    case .hello:
      if let error = reply.error {
        // A server at its `maxclients` limit sends this for any command, then disconnects.
        guard version == .two, !error.hasPrefix("ERR max number") else { return .refused(error) }
        if reply.errorCode == "NOAUTH" { return .ready(serverInfo) }
      } else {
        serverInfo.hello = reply
        serverInfo.status = ServerStatus(reply)
      }
      return queryRole()
    case .role:
      if let fallback = serverInfo.statusQuery.fallback(after: reply) {
        serverInfo.refusedCommands.append(serverInfo.statusQuery.command.name)
        serverInfo.statusQuery = fallback
        return queryRole()
      }
      serverInfo.status = ServerStatus(reply) ?? serverInfo.status
      return queryRunID()
    case .runID:
      serverInfo.runID = ServerStatus.fields(of: reply)["run_id"]
      serverInfo.isBusy = reply.error != nil && !reply.isCommandRefusal
      return .ready(serverInfo)
    }
  }

  private mutating func queryRunID() -> Action {
    step = .runID
    return asksForRunID ? .send(RESPCommand("INFO", "server")) : .ready(serverInfo)
  }

  private mutating func queryRole() -> Action {
    let role = serverInfo.status?.role
    let needsMore = role == nil || (checksReplicationLink && role == .replica)
    guard needsMore, serverInfo.statusQuery != .hello else { return queryRunID() }
    step = .role
    return .send(serverInfo.statusQuery.command)
  }
}
