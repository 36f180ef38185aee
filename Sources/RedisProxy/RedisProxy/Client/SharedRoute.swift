import NIOCore

/// The Redis connections that one client currently shares with others, and the rules for sending
/// its reads to a replica (the `reader`).
struct SharedRoute {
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
  func role(for entry: CommandTable.Entry, completed: Int, on worker: ProxyWorker) -> UpstreamRole {
    // MONITOR shows only what the primary runs.
    if worker.splitsReads, entry.isRead, !readYourWrites.needsPrimary(at: worker.cachedNow),
      !worker.registry.hasMonitors
    {
      return .reader
    }
    guard worker.isPrimaryDown else { return .primary }
    return replicaCanRun(entry, completed: completed, at: worker.cachedNow) ? .reader : .primary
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
