import NIOCore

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
  /// While the client waits for a connection: when the wait times out.
  var waitDeadline = NIODeadline.distantPast
  /// While the client waits for a connection: whether a replica can run its next command.
  var mayUseReplica = false

  /// Returns the kind of server that should run a command.
  ///
  /// - Parameter completed: The number of the client's commands that have their reply.
  func role(
    for entry: CommandTable.Entry, completed: @autoclosure () -> Int, on worker: ProxyWorker
  ) -> UpstreamRole {
    // MONITOR shows only what the primary runs.
    if worker.splitsReads, entry.isRead, !readYourWrites.needsPrimary(at: worker.cachedNow),
      !worker.registry.hasMonitors
    {
      return .reader
    }
    guard worker.isPrimaryDown else { return .primary }
    return replicaCanRun(entry, completed: completed(), at: worker.cachedNow) ? .reader : .primary
  }

  /// Selects the connection for `role`. Reads fall back to the primary.
  mutating func connection(
    for role: UpstreamRole, key: @autoclosure () -> UpstreamKey,
    hasCommandsInFlight: @autoclosure () -> Bool,
    on worker: ProxyWorker
  ) -> Choice {
    if role == .reader {
      if let reader, reader.isSharable { return .connection(reader) }
      let pool = worker.pool(key().with(.reader)).shared
      if let selected = pool.select() {
        reader = selected
        return .connection(selected)
      }
      if pool.expectsConnectionSoon { return .waitForConnection(in: pool) }
      pool.connect()
      worker.metrics.replicaFallbacks += 1
    }
    if let primary {
      if primary.isAvailable { return .connection(primary) }
      if hasCommandsInFlight() {
        return primary.isSharable ? .connection(primary) : .waitForReplies
      }
    }
    let pool = worker.pool(key()).shared
    guard let selected = pool.select() else { return .waitForConnection(in: pool) }
    primary = selected
    return .connection(selected)
  }

  /// Returns whether a command may go to a replica while the primary is down.
  func replicaCanRun(_ entry: CommandTable.Entry, completed: Int, at now: NIODeadline) -> Bool {
    // It must not overtake the client's own writes.
    guard lastWrite <= completed else { return false }
    if entry.isRead { return !readYourWrites.needsPrimary(at: now) }
    // Client libraries send these when they connect, and as health checks.
    return ["ping", "echo", "info", "time", "command"].contains(entry.name)
  }
}
