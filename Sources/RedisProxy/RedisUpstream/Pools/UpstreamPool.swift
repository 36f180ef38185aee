package import NIOCore

/// One event loop's Redis connections for one ``UpstreamKey`` (server role, user, protocol version
/// and database). Shared connections serve many clients at once, dedicated ones a single client.
package final class UpstreamPool {
  package let key: UpstreamKey
  package let shared: SharedConnectionPool
  package let dedicated: DedicatedConnectionPool

  init(key: UpstreamKey, manager: UpstreamManager) {
    self.key = key
    shared = SharedConnectionPool(key: key, manager: manager)
    dedicated = DedicatedConnectionPool(key: key, manager: manager)
  }

  var isUnused: Bool { shared.isUnused && dedicated.isUnused }
  package var connections: [UpstreamConnection] {
    shared.connections + dedicated.idle + dedicated.leased.values
  }
  package var lastUse: NIODeadline { max(shared.lastUse, dedicated.lastUse) }

  /// Adds a connection that was opened for a check: as the shared one if needed, else as an idle
  /// one.
  package func add(_ upstream: UpstreamConnection) {
    if shared.hasSharable { dedicated.add(upstream) } else { shared.add(upstream) }
  }

  /// Removes a connection that has closed.
  package func remove(_ upstream: UpstreamConnection) {
    shared.remove(upstream)
    dedicated.remove(upstream)
  }

  package func performMaintenance(now: NIODeadline) {
    shared.performMaintenance(now: now)
    retire { $0.retireAt <= now }
    dedicated.performMaintenance(now: now)
  }

  /// Closes the matching connections after their remaining replies, or at the end of a lease.
  package func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    for upstream in connections where isOutdated(upstream) { upstream.retire() }
  }

  func closeAll() {
    for upstream in shared.connections + dedicated.idle { upstream.close() }
  }
}
