import NIOCore

/// The proxy's counters on one event loop. They need no locks; a Prometheus scrape sums all loops.
struct WorkerMetrics: Sendable {
  /// The count of one command, by where it ran.
  struct Commands: Sendable {
    var primary: UInt64 = 0
    var reader: UInt64 = 0
    /// Handled by the proxy.
    var local: UInt64 = 0

    mutating func add(_ other: Commands) {
      primary += other.primary
      reader += other.reader
      local += other.local
    }
  }

  /// Indexed like ``CommandTable/entries``.
  var commands: [Commands] = []
  var primaryLatency = LatencyHistogram()
  var readerLatency = LatencyHistogram()
  var connects = 0
  var connectFailures = 0
  /// Times a client got a server connection to itself, as for a transaction.
  var pins = 0
  /// Times a client waited for a shared connection.
  var waits = 0
  /// Commands for which no connection could be opened.
  var refusedCommands: [RefusalReason: Int] = [:]
  /// Clients that were rejected or failed to log in.
  var refusedClients: [RefusalReason: Int] = [:]
  /// Commands whose connection was lost before the reply.
  var lostCommands = 0
  /// Connections to the primary that ended unexpectedly.
  var lostConnections = 0
  var replicaFallbacks = 0
  var roleLookups = 0
  var primaryChanges = 0
  var retriedReads = 0
  /// Clients closed because they did not read their replies.
  var slowClients = 0

  mutating func count(_ index: Int, _ role: UpstreamRole) {
    switch role {
    case .primary: commands[index].primary += 1
    case .reader: commands[index].reader += 1
    }
  }

  mutating func replied(_ role: UpstreamRole, after duration: TimeAmount) {
    switch role {
    case .primary: primaryLatency.record(duration)
    case .reader: readerLatency.record(duration)
    }
  }
}
