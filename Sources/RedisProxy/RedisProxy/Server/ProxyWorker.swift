import Core
import Logging
import NIOCore
import Redis
import ServiceKit

/// The proxy's state on one event loop: clients, connection pools, command table and metrics.
///
/// A command never crosses from one worker to another, so none of this needs a lock. An upstream is
/// a connection to Redis, either shared by many clients or dedicated (leased) to one. Retiring it
/// closes it after its last reply.
final class ProxyWorker {
  private static let backoff = Backoff(.milliseconds(50) ... .seconds(2), jitter: 0.75...1.25)

  let eventLoop: any EventLoop
  let options: ProxyOptions
  let registry: ClientRegistry
  let logger: Logger
  let dial: Dialer
  let splitsReads: Bool
  let readYourWrites: TimeAmount
  /// Whether reads go to the primary for a while after a client's write.
  let tracksWrites: Bool
  private(set) lazy var connector = UpstreamConnector(self)
  private(set) lazy var logins = LoginVerifier(self)
  private(set) lazy var resolver = EndpointResolver(self)
  private(set) lazy var monitor = ServerMonitor(self)
  private(set) lazy var roleChecker = RoleChecker(self)
  private(set) lazy var credentialsMonitor = CredentialsMonitor(self)

  var metrics = WorkerMetrics()
  var endpoints: [UpstreamRole: EndpointSet]
  /// The primary is unavailable and there may be replicas to read from. Set by ``monitor``.
  var isPrimaryDown = false
  /// Nil unless a server has said that it is a node of a cluster. ``pools`` then only serve logins
  /// and `CLIENT` commands, at any node.
  private(set) var cluster: Cluster?
  private(set) var table = CommandTable.builtIn
  /// The counts by command name from before ``table`` was last replaced.
  private var earlierCommands: [String: WorkerMetrics.Commands] = [:]
  /// The time of the last socket read. It saves a clock read per command.
  private(set) var cachedNow = NIODeadline.now()
  private(set) var pools: [UpstreamKey: UpstreamPool] = [:]
  private(set) var clients: [ObjectIdentifier: ClientHandler] = [:]
  private(set) var isClosed = false

  private var isDraining = false
  /// The clients that wait because `--max-connections` is reached.
  private var admissionQueue: [(client: ClientHandler, deadline: NIODeadline)] = []
  private var upstreamsToFlush: [UpstreamConnection] = []
  private var clientsToFlush: [ClientHandler] = []
  private var isFlushScheduled = false
  private var tableLoadedAt = NIODeadline.distantPast

  init(
    eventLoop: any EventLoop, options: ProxyOptions, registry: ClientRegistry,
    logger: Logger, dial: @escaping Dialer = TCPDialer.connect
  ) {
    self.eventLoop = eventLoop
    self.dial = dial
    self.options = options
    self.registry = registry
    self.logger = logger
    splitsReads = options.splitsReads
    readYourWrites = options.readYourWrites
    tracksWrites = splitsReads && readYourWrites > .zero
    endpoints = [
      .primary: EndpointSet(options.addresses(.primary), near: []),
      .reader: EndpointSet(options.addresses(.reader), near: options.topology.nearRanges),
    ]
    metrics.commands = Array(repeating: .init(), count: table.entries.count)
  }

  var now: NIODeadline { eventLoop.now }

  /// A number that changes whenever the primary may have restarted or been replaced.
  var primaryEpoch: Int { metrics.lostConnections + metrics.roleLookups + metrics.primaryChanges }

  /// Healthy also while only replicas are available: a sidecar that is not ready takes its Pod out
  /// of service, and with it the reads that still work.
  var health: Health {
    if credentialsMonitor.isRefused {
      return .unhealthy("the server refuses the proxy's credentials; check --remote-password-file")
    }
    if let cluster { return cluster.health }
    if monitor.reachesOnlyReplica {
      return .unhealthy("the server is a replica; set --remote-address to the primary")
    }
    let hasPrimary =
      !isPrimaryDown && !monitor.isPrimarySilent
      && sharedConnections(.primary).contains(where: \.isOpen)
    let hasReplica = sharedConnections(.reader).contains(where: \.isOpen)
    guard hasPrimary || hasReplica || monitor.isFailingOver else {
      return .unhealthy("there is no connection to the primary: \(monitor.lastFailure)")
    }
    return .healthy
  }

  @discardableResult
  func updateCachedNow() -> NIODeadline {
    cachedNow = eventLoop.now
    return cachedNow
  }

  /// Opens the first connections and starts the periodic maintenance.
  func start() {
    registry.register(self)
    monitor.start()
    pool(UpstreamKey(role: .primary)).shared.connect()
    if splitsReads { pool(UpstreamKey(role: .reader)).shared.connect() }
    scheduleMaintenance()
  }

  /// Stops accepting clients, and closes each one after its last reply.
  func drain() {
    isDraining = true
    for client in clients.values { client.endInput(.proxyShutdown) }
  }

  func close() {
    isClosed = true
    for client in clients.values { client.close() }
    for pool in pools.values { pool.closeAll() }
    for connection in cluster?.nodes.connections ?? [] { connection.close() }
    monitor.close()
  }

  /// Routes commands by slot from now on.
  ///
  /// - Parameter identity: A user whom the cluster has just accepted.
  func foundCluster(as identity: ClientIdentity) {
    if let cluster {
      if identity == .proxy { cluster.identity = identity }
    } else if options.sentinel == nil {
      cluster = Cluster(seeds: options.addresses(.primary), identity: identity, worker: self)
      isPrimaryDown = false
      monitor.close()
    }
  }

  // MARK: Flushing

  func scheduleFlush(_ upstream: UpstreamConnection) {
    upstreamsToFlush.append(upstream)
    scheduleFlush()
  }

  func scheduleFlush(_ client: ClientHandler) {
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

  // MARK: Clients

  /// Registers a new client. Returns false if it was queued at the connection limit, or closed.
  func add(_ client: ClientHandler) -> Bool {
    clients[ObjectIdentifier(client)] = client
    guard !isDraining else {
      client.close()
      return false
    }
    if registry.acquireSlot() { return true }
    client.router.waitForAdmission()
    admissionQueue.append((client, now + options.connectTimeout))
    return false
  }

  func remove(_ client: ClientHandler) {
    clients[ObjectIdentifier(client)] = nil
    if client.isAdmitted {
      registry.releaseSlot()
      admitQueuedClients()
    } else if client.router.wait == .admission {
      admissionQueue.removeAll { $0.client === client }
    }
  }

  private func admitQueuedClients() {
    while !admissionQueue.isEmpty, registry.acquireSlot() {
      admissionQueue.removeFirst().client.admit()
    }
  }

  /// Closes the clients that depend on a login that the server no longer accepts.
  func disconnectClients(using key: UpstreamKey) {
    for client in clients.values {
      let router = client.router
      if router.dedicated == nil, router.session.key == key, router.wait != .internalRequest {
        client.discardInput()
      }
    }
  }

  // MARK: Server connections

  /// Returns the pool for `key`, creating it if needed.
  func pool(_ key: UpstreamKey) -> UpstreamPool {
    if let pool = pools[key] { return pool }
    let pool = UpstreamPool(key: key, worker: self)
    pools[key] = pool
    return pool
  }

  func pools(for role: UpstreamRole) -> [UpstreamPool] {
    pools.values.filter { $0.key.role == role }
  }

  func sharedConnections(_ role: UpstreamRole) -> [UpstreamConnection] {
    pools(for: role).flatMap(\.shared.connections)
  }

  /// Returns the key of the connections that can verify a login: a replica's if the primary is down.
  func loginKey(for key: UpstreamKey) -> UpstreamKey { isPrimaryDown ? key.with(.reader) : key }

  /// Returns whether the server is known to require a login that a client with `key` has not made.
  func requiresLogin(_ key: UpstreamKey) -> Bool {
    guard key.identity == .proxy, key.version == .two,
      let info = pools[UpstreamKey(role: .primary)]?.shared.connections.last?.serverInfo
    else { return false }
    return info.hello == nil && info.status == nil
  }

  /// Returns when to connect again after a number of consecutive failures.
  func retryTime(afterFailures failures: Int) -> NIODeadline {
    now + TimeAmount(Self.backoff.delay(forRetry: failures - 1))
  }

  func connectionOpened(_ upstream: UpstreamConnection) {
    metrics.connects += 1
    for command in upstream.serverInfo.refusedCommands { monitor.reportRefusal(of: command) }
    guard let loaded = upstream.serverInfo.table else { return }
    earlierCommands = commandCounts
    table = loaded
    tableLoadedAt = now
    metrics.commands = Array(repeating: .init(), count: table.entries.count)
  }

  func connectionClosed(_ upstream: UpstreamConnection) {
    pools[upstream.key]?.remove(upstream)
    if !upstream.isRetiring { endpoints[upstream.key.role]?.expire() }
  }

  /// Closes the idle clients whose last command went over a connection that the server has closed.
  ///
  /// Their own pools then reconnect before the next command, as after a restart without the proxy.
  /// They stay connected if replicas can serve their reads.
  func lostPrimaryConnection(_ upstream: UpstreamConnection, wasLeased: Bool) {
    metrics.lostConnections += 1
    guard !monitor.hasReplicas, cluster == nil else { return }
    // The server's `timeout` closes single idle connections; a restart closes all of them.
    let isPoolLost = pools[upstream.key]?.connections.contains(where: \.isOpen) != true
    for client in clients.values where client.router.dedicated == nil {
      let shared = client.router.route.primary
      guard let last = shared ?? client.router.lastDedicated else { continue }
      // A connection that has gone to another client, or was closed, represents its whole pool.
      let followsPool = shared == nil && (last.owner != nil || !last.isOpen)
      if (last === upstream && !wasLeased)
        || (isPoolLost && followsPool && last.key == upstream.key)
      {
        client.closeGracefully()
      }
    }
  }

  // MARK: Command table

  /// The counts since the start, by command name.
  var commandCounts: [String: WorkerMetrics.Commands] {
    var counts = earlierCommands
    for (entry, count) in zip(table.entries, metrics.commands) {
      counts[entry.name, default: .init()].add(count)
    }
    return counts
  }

  /// Loads the server's command table over a separate connection, because the reply is large.
  func refreshTable(_ key: UpstreamKey) {
    guard tableLoadedAt + .seconds(5) < now else { return }
    connector.open(key, loadsCommandTable: true) { try? $0.get().close() }
  }

  // MARK: Maintenance

  private func scheduleMaintenance() {
    guard !isClosed else { return }
    eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      self.performMaintenance()
      self.scheduleMaintenance()
    }
  }

  private func performMaintenance() {
    let now = now
    for (key, pool) in pools {
      pool.performMaintenance(now: now)
      if pool.isUnused, pool.lastUse + options.maximumIdleTime <= now { pools[key] = nil }
    }
    followDNS(.primary, now)
    monitor.checkPrimary()
    credentialsMonitor.verify()
    cluster?.performMaintenance(now: now)
    if cluster == nil, splitsReads || isPrimaryDown {
      followDNS(.reader, now)
      roleChecker.checkReplicas()
    } else {
      for upstream in sharedConnections(.reader) { upstream.retire() }
    }
    admitQueuedClients()
    while let first = admissionQueue.first, first.deadline <= now {
      admissionQueue.removeFirst().client.reject()
    }
  }

  /// Retires connections to addresses that DNS no longer returns, and connects to new addresses.
  private func followDNS(_ role: UpstreamRole, _ now: NIODeadline) {
    resolver.refresh(role, until: now + options.connectTimeout) { [self] in
      guard let servers = endpoints[role], !isClosed else { return }
      monitor.startProbesIfNeeded()
      for pool in pools(for: role) {
        pool.retire { !servers.contains($0.address) }
        let wanted = role == .primary ? 1 : servers.readerConnectionCount(at: now)
        let isInUse =
          pool.lastUse + options.maximumIdleTime > now || pool.key == .init(role: role)
        if isInUse, pool.shared.connections.count(where: \.isSharable) < wanted {
          pool.shared.connect()
        }
      }
    }
  }
}
