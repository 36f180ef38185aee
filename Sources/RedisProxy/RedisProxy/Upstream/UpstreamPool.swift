import NIOCore

/// One event loop's Redis connections for one ``UpstreamKey`` (server role, user, protocol version
/// and database). Shared connections serve many clients at once, dedicated ones a single client.
final class UpstreamPool {
  let key: UpstreamKey
  let shared: SharedConnectionPool
  let dedicated: DedicatedConnectionPool

  init(key: UpstreamKey, worker: ProxyWorker) {
    self.key = key
    shared = SharedConnectionPool(key: key, worker: worker)
    dedicated = DedicatedConnectionPool(key: key, worker: worker)
  }

  var isUnused: Bool { shared.isUnused && dedicated.isUnused }
  var connections: [UpstreamConnection] {
    shared.connections + dedicated.idle + dedicated.leased.values
  }
  var lastUse: NIODeadline { max(shared.lastUse, dedicated.lastUse) }

  /// Adds a connection that was opened for a check: as the shared one if needed, else as an idle
  /// one.
  func add(_ upstream: UpstreamConnection) {
    if shared.hasSharable { dedicated.add(upstream) } else { shared.add(upstream) }
  }

  /// Removes a connection that has closed.
  func remove(_ upstream: UpstreamConnection) {
    shared.remove(upstream)
    dedicated.remove(upstream)
  }

  func performMaintenance(now: NIODeadline) {
    shared.performMaintenance(now: now)
    dedicated.performMaintenance(now: now)
  }

  /// Closes the matching connections after their remaining replies.
  func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    shared.retire(where: isOutdated)
    dedicated.retire(where: isOutdated)
  }

  /// Closes the matching connections immediately, even with commands in flight.
  func abort(where isLost: (UpstreamConnection) -> Bool) {
    for upstream in connections where isLost(upstream) {
      upstream.abort()
    }
  }

  func closeAll() {
    for upstream in shared.connections { upstream.close() }
    dedicated.closeAll()
  }
}
