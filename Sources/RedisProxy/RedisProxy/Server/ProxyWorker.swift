import Logging
import NIOCore
import RedisTopology
import RedisUpstream

/// The proxy's state on one event loop: its clients, and the servers that they use.
final class ProxyWorker {
  let manager: UpstreamManager
  let monitor: ServerMonitor
  let registry: ClientRegistry
  let readYourWrites: TimeAmount
  /// Whether reads go to the primary for a while after a client's write.
  let tracksWrites: Bool
  private(set) var clients: [ObjectIdentifier: ClientHandler] = [:]

  private var isDraining = false
  /// The clients that wait because `--max-connections` is reached.
  private var admissionQueue: [(client: ClientHandler, deadline: NIODeadline)] = []

  init(
    eventLoop: any EventLoop, options: ProxyOptions, registry: ClientRegistry,
    logger: Logger, dial: @escaping Dialer = TCPDialer.connect
  ) {
    manager = UpstreamManager(
      eventLoop: eventLoop, options: options.upstream, logger: logger, dial: dial)
    monitor = ServerMonitor(manager)
    self.registry = registry
    readYourWrites = options.readYourWrites
    tracksWrites = manager.splitsReads && readYourWrites > .zero
  }

  /// Opens the first connections and starts the periodic maintenance.
  func start() {
    registry.register(self)
    manager.onLoginRejected = { [weak self] in self?.disconnectClients(using: $0) }
    manager.onPrimaryLost = { [weak self] in self?.lostPrimaryConnection($0, wasLeased: $1) }
    monitor.onSlotsUpdated = { [weak self] in
      self?.clients.values.forEach { $0.router.cluster?.subscriber.followPublishers() }
    }
    monitor.start()
    scheduleMaintenance()
  }

  /// Stops accepting clients, and closes each one after its last reply.
  func drain() {
    isDraining = true
    for client in clients.values { client.endInput(.proxyShutdown) }
  }

  func close() {
    manager.close()
    for client in clients.values { client.close() }
    monitor.close()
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
    admissionQueue.append((client, manager.now + manager.options.connectTimeout))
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
  private func disconnectClients(using key: UpstreamKey) {
    for client in clients.values {
      let router = client.router
      if router.dedicated == nil, router.session.key == key, router.wait != .internalRequest {
        client.discardInput()
      }
    }
  }

  /// Closes the idle clients whose last command went over a connection that the server has closed.
  ///
  /// Their own pools then reconnect before the next command, as after a restart without the proxy.
  /// They stay connected if replicas can serve their reads.
  private func lostPrimaryConnection(_ upstream: UpstreamConnection, wasLeased: Bool) {
    guard !monitor.hasReplicas, !manager.isCluster else { return }
    // The server's `timeout` closes single idle connections; a restart closes all of them.
    let isPoolLost = manager.pools[upstream.key]?.connections.contains(where: \.isOpen) != true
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

  // MARK: Maintenance

  private func scheduleMaintenance() {
    guard !manager.isClosed else { return }
    manager.eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      self.performMaintenance()
      self.scheduleMaintenance()
    }
  }

  private func performMaintenance() {
    let now = manager.now
    manager.performMaintenance(now: now)
    monitor.performMaintenance(now: now)
    admitQueuedClients()
    while let first = admissionQueue.first, first.deadline <= now {
      admissionQueue.removeFirst().client.reject()
    }
  }

}
