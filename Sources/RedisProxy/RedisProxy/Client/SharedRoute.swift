import NIOCore
import RedisCommands
import RedisUpstream

/// The Redis connections that one client currently shares with others, and the rules for sending
/// its reads to a replica (the `reader`).
struct SharedRoute {
  enum Choice {
    case connection(UpstreamConnection)
    case waitForConnection(in: SharedConnectionPool)
    /// Commands in flight must finish before the client changes connections.
    case waitForReplies
  }

  var primary: UpstreamConnection?
  var reader: UpstreamConnection?
  var readYourWrites = ReadYourWrites()
  /// The sequence number, from 1, of the last command on a shared connection that may write.
  var lastWrite = 0

  /// Returns the kind of server that should run a command.
  ///
  /// - Parameter completed: The number of the client's commands that have their reply.
  func role(
    for entry: CommandInfo, completed: @autoclosure () -> Int, on worker: ProxyWorker
  ) -> UpstreamRole {
    let manager = worker.manager
    // MONITOR shows only what the primary runs.
    if manager.splitsReads, entry.isRead, !readYourWrites.needsPrimary(at: manager.cachedNow),
      !worker.registry.hasMonitors
    {
      return .reader
    }
    guard manager.replicasStandIn else { return .primary }
    return replicaCanRun(entry, completed: completed(), at: manager.cachedNow) ? .reader : .primary
  }

  /// Selects the connection for `role`. Reads fall back to the primary.
  mutating func connection(
    for role: UpstreamRole, key: @autoclosure () -> UpstreamKey,
    hasCommandsInFlight: @autoclosure () -> Bool,
    on manager: UpstreamManager
  ) -> Choice {
    if role == .reader {
      if let reader, reader.isSharable { return .connection(reader) }
      let pool = manager.pool(key().with(.reader)).shared
      if let selected = pool.select() {
        reader = selected
        return .connection(selected)
      }
      if pool.expectsConnectionSoon { return .waitForConnection(in: pool) }
      pool.connect()
      manager.metrics.replicaFallbacks += 1
    }
    if let primary {
      if primary.isAvailable { return .connection(primary) }
      if hasCommandsInFlight() {
        return primary.isSharable ? .connection(primary) : .waitForReplies
      }
    }
    let pool = manager.pool(key()).shared
    guard let selected = pool.select() else { return .waitForConnection(in: pool) }
    primary = selected
    return .connection(selected)
  }

  /// Returns whether a command may go to a replica while the primary is down.
  func replicaCanRun(_ entry: CommandInfo, completed: Int, at now: NIODeadline) -> Bool {
    // It must not overtake the client's own writes.
    guard lastWrite <= completed else { return false }
    if entry.isRead { return !readYourWrites.needsPrimary(at: now) }
    // Client libraries send these when they connect, and as health checks.
    return ["ping", "echo", "info", "time", "command"].contains(entry.name)
  }
}
