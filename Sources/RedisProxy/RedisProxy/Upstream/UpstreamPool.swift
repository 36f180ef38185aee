import NIOCore

/// The connections of one kind on one event loop.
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
  var connections: [UpstreamConnection] { shared.all + dedicated.idle + dedicated.leased.values }
  var lastUse: NIODeadline { max(shared.lastUse, dedicated.lastUse) }

  /// Takes a connection that was opened to prove something: shared if there is none yet, else kept
  /// for a client that needs its own.
  func add(_ upstream: UpstreamConnection) {
    if shared.hasSharable { dedicated.add(upstream) } else { shared.add(upstream) }
  }

  /// A connection has ended by itself.
  func remove(_ upstream: UpstreamConnection) {
    shared.remove(upstream)
    dedicated.remove(upstream)
  }

  /// Retires what is too old or unused, and keeps as many ready as wanted.
  func performMaintenance(now: NIODeadline) {
    shared.performMaintenance(now: now)
    dedicated.performMaintenance(now: now)
  }

  /// All connections to an address that is not in use any more.
  func retire(where isOutdated: (UpstreamConnection) -> Bool) {
    shared.retire(where: isOutdated)
    dedicated.retire(where: isOutdated)
  }

  /// At once, whatever is under way on them.
  func abort(where isLost: (UpstreamConnection) -> Bool) {
    for upstream in connections where isLost(upstream) {
      upstream.abort()
    }
  }

  func closeAll() {
    for upstream in shared.all { upstream.close() }
    dedicated.closeAll()
  }
}
