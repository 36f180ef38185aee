package import NIOCore

/// The proxy's counters on one event loop. They need no locks; a Prometheus scrape sums all loops.
package struct WorkerMetrics: Sendable {
  /// The count of one command, by where it ran.
  package struct Commands: Sendable {
    package var primary: UInt64 = 0
    package var reader: UInt64 = 0
    /// Handled by the proxy.
    package var local: UInt64 = 0

    mutating func add(_ other: Commands) {
      primary += other.primary
      reader += other.reader
      local += other.local
    }
  }

  /// Indexed like `CommandTable.entries`.
  package var commands: [Commands] = []
  package var primaryLatency = LatencyHistogram()
  package var readerLatency = LatencyHistogram()
  package var connects = 0
  package var connectFailures = 0
  /// Times a client got a server connection to itself, as for a transaction.
  package var pins = 0
  /// Times a client waited for a shared connection.
  package var waits = 0
  /// Commands for which no connection could be opened.
  package var refusedCommands: [RefusalReason: Int] = [:]
  /// Clients that were rejected or failed to log in.
  package var refusedClients: [RefusalReason: Int] = [:]
  /// Commands whose connection was lost before the reply.
  package var lostCommands = 0
  /// Connections to the primary that ended unexpectedly.
  var lostConnections = 0
  package var replicaFallbacks = 0
  package var roleLookups = 0
  package var primaryChanges = 0
  package var retriedReads = 0
  /// Clients closed because they did not read their replies.
  package var slowClients = 0

  package mutating func count(_ index: Int, _ role: UpstreamRole) {
    switch role {
    case .primary: commands[index].primary += 1
    case .reader: commands[index].reader += 1
    }
  }

  package mutating func replied(_ role: UpstreamRole, after duration: TimeAmount) {
    switch role {
    case .primary: primaryLatency.record(duration)
    case .reader: readerLatency.record(duration)
    }
  }
}
