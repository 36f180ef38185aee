import Core
package import Logging
package import NIOCore
import Redis
package import RedisCommands

/// One event loop's connections to Redis (upstreams), with their pools, command table and metrics.
///
/// A command never leaves its event loop, so none of this needs a lock. A connection is either
/// shared by many clients or dedicated (leased) to one. Retiring it closes it after its last reply.
package final class UpstreamManager {
  private static let backoff = Backoff(.milliseconds(50) ... .seconds(2), jitter: 0.75...1.25)

  package let eventLoop: any EventLoop
  package let options: UpstreamOptions
  package let logger: Logger
  let dial: Dialer
  package let splitsReads: Bool
  package private(set) lazy var connector = UpstreamConnector(self)
  package private(set) lazy var logins = LoginVerifier(self)
  package private(set) lazy var resolver = EndpointResolver(self)
  package private(set) lazy var credentialsMonitor = CredentialsMonitor(self)
  /// Must be set before the first connection is opened.
  package var topology: (any UpstreamTopology)?
  /// Called when the server no longer accepts a login that clients have made.
  package var onLoginRejected: ((UpstreamKey) -> Void)?
  /// Called when a connection to the primary has ended unexpectedly.
  package var onPrimaryLost: ((UpstreamConnection, _ wasLeased: Bool) -> Void)?

  package var metrics = WorkerMetrics()
  package var endpoints: [UpstreamRole: EndpointSet]
  /// The primary is unavailable and there may be replicas to read from.
  package var isPrimaryDown = false
  /// Whether the primary has stopped replying, and no new connection has succeeded since.
  package var isPrimarySilent = false
  /// Changes whenever connections to the primary that are still being opened become invalid.
  package var generation = 0
  /// On a cluster, ``pools`` only serve logins and `CLIENT` commands, at any node.
  package var isCluster = false
  package private(set) var table = CommandTable.builtIn
  /// The time of the last socket read. It saves a clock read per command.
  package private(set) var cachedNow = NIODeadline.now()
  package private(set) var pools: [UpstreamKey: UpstreamPool] = [:]
  package private(set) var isClosed = false

  /// The counts by command name from before ``table`` was last replaced.
  private var earlierCommands: [String: WorkerMetrics.Commands] = [:]
  private var upstreamsToFlush: [UpstreamConnection] = []
  private var clientsToFlush: [any UpstreamClient] = []
  private var isFlushScheduled = false
  private var tableLoadedAt = NIODeadline.distantPast

  package init(
    eventLoop: any EventLoop, options: UpstreamOptions, logger: Logger, dial: @escaping Dialer
  ) {
    self.eventLoop = eventLoop
    self.options = options
    self.logger = logger
    self.dial = dial
    splitsReads = options.splitsReads
    endpoints = [
      .primary: EndpointSet(options.addresses(.primary), near: []),
      .reader: EndpointSet(options.addresses(.reader), near: options.topology.nearRanges),
    ]
    metrics.commands = Array(repeating: .init(), count: table.entries.count)
  }

  package var now: NIODeadline { eventLoop.now }

  /// A number that changes whenever the primary may have restarted or been replaced.
  package var primaryEpoch: Int {
    metrics.lostConnections + metrics.roleLookups + metrics.primaryChanges
  }

  @discardableResult
  package func updateCachedNow() -> NIODeadline {
    cachedNow = eventLoop.now
    return cachedNow
  }

  /// Enforces the timeouts of the pools. Call it once a second.
  package func performMaintenance(now: NIODeadline) {
    for (key, pool) in pools {
      pool.performMaintenance(now: now)
      if pool.isUnused, pool.lastUse + options.maximumIdleTime <= now { pools[key] = nil }
    }
    credentialsMonitor.verify()
  }

  package func close() {
    isClosed = true
    for pool in pools.values { pool.closeAll() }
  }

  // MARK: Flushing

  package func scheduleFlush(_ upstream: UpstreamConnection) {
    upstreamsToFlush.append(upstream)
    scheduleFlush()
  }

  package func scheduleFlush(_ client: any UpstreamClient) {
    clientsToFlush.append(client)
    scheduleFlush()
  }

  /// Flushes after all reads of this event loop iteration, so that their writes are batched.
  private func scheduleFlush() {
    guard !isFlushScheduled else { return }
    isFlushScheduled = true
    eventLoop.assumeIsolatedUnsafeUnchecked().execute { self.flush() }
  }

  private func flush() {
    // Clients go first, so that the commands they release join the batch. Both lists can grow here.
    var index = 0
    while index < clientsToFlush.count {
      clientsToFlush[index].flush()
      index += 1
    }
    clientsToFlush.removeAll(keepingCapacity: clientsToFlush.count < 1024)
    index = 0
    while index < upstreamsToFlush.count {
      upstreamsToFlush[index].flush()
      index += 1
    }
    upstreamsToFlush.removeAll(keepingCapacity: true)
    isFlushScheduled = false
    if !clientsToFlush.isEmpty { scheduleFlush() }
  }

  // MARK: Pools

  /// Returns the pool for `key`, creating it if needed.
  package func pool(_ key: UpstreamKey) -> UpstreamPool {
    if let pool = pools[key] { return pool }
    let pool = UpstreamPool(key: key, manager: self)
    pools[key] = pool
    return pool
  }

  package func pools(for role: UpstreamRole) -> [UpstreamPool] {
    pools.values.filter { $0.key.role == role }
  }

  package func sharedConnections(_ role: UpstreamRole) -> [UpstreamConnection] {
    pools(for: role).flatMap(\.shared.connections)
  }

  /// Whether replicas answer in place of a primary that is down. Their data can be stale, so that
  /// needs `--reader-routing`.
  package var replicasStandIn: Bool { splitsReads && isPrimaryDown }

  /// Returns the key of the connections that can verify a login.
  package func loginKey(for key: UpstreamKey) -> UpstreamKey {
    replicasStandIn ? key.with(.reader) : key
  }

  /// Returns whether the server is known to require a login that a client with `key` has not made.
  package func requiresLogin(_ key: UpstreamKey) -> Bool {
    guard key.identity == .proxy, key.version == .two,
      let info = pools[UpstreamKey(role: .primary)]?.shared.connections.last?.serverInfo
    else { return false }
    return info.hello == nil && info.status == nil
  }

  /// Returns when to connect again after a number of consecutive failures.
  func retryTime(afterFailures failures: Int) -> NIODeadline {
    now + TimeAmount(Self.backoff.delay(forRetry: failures - 1))
  }

  func connectionClosed(_ upstream: UpstreamConnection) {
    pools[upstream.key]?.remove(upstream)
    if !upstream.isRetiring { endpoints[upstream.key.role]?.expire() }
  }

  /// Lets reads that wait for the primary try the replicas.
  package func wakeReads() {
    for pool in pools(for: .primary) { pool.shared.wakeReads() }
  }

  // MARK: Command table

  /// The counts since the start, by command name.
  package var commandCounts: [String: WorkerMetrics.Commands] {
    var counts = earlierCommands
    for (entry, count) in zip(table.entries, metrics.commands) {
      counts[entry.name, default: .init()].add(count)
    }
    return counts
  }

  /// Replaces the table with one that a server has sent.
  package func use(_ loaded: CommandTable) {
    earlierCommands = commandCounts
    table = loaded
    tableLoadedAt = now
    metrics.commands = Array(repeating: .init(), count: table.entries.count)
  }

  /// Loads the server's command table over a separate connection, because the reply is large.
  func refreshTable(_ key: UpstreamKey) {
    guard tableLoadedAt + .seconds(5) < now else { return }
    connector.open(key) { [self] result in
      guard case .success(let upstream) = result else { return }
      upstream.query(RESPCommand("COMMAND")) { [self] reply in
        if reply.isCommandRefusal { topology?.reportRefusal(of: "COMMAND") }
        if let loaded = CommandTable(reply: reply) { use(loaded) }
      }
      upstream.retire()
      eventLoop.assumeIsolated().scheduleTask(in: options.connectTimeout) { upstream.abort() }
    }
  }
}
