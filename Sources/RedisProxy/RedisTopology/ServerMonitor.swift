import Logging
package import NIOCore
import Redis
package import RedisUpstream
package import ServiceKit

/// Tracks which Redis server is the primary and whether it is available, and moves the connections
/// of one event loop when that changes.
///
/// The primary comes from ``SentinelDiscovery``, from polling the servers' roles (``RoleProbes``)
/// if several are configured, or else is the one configured address.
package final class ServerMonitor: UpstreamTopology {
  /// The interval of the timer for sentinel polls and role probes.
  static let tickInterval = TimeAmount.milliseconds(250)
  /// How often a new connection shows where the address leads, while the old server still responds.
  private static let addressCheckInterval = TimeAmount.seconds(10)
  /// Seconds before the primary's failure that a replica may have lost its link and still be read.
  private static let stalenessLimit: Int64 = 30

  /// Nil unless a server has said that it is a node of a cluster.
  package private(set) var cluster: Cluster?
  /// Called whenever the cluster's slots have been read.
  package var onSlotsUpdated: (() -> Void)?
  /// Whether the primary's address leads to a replica, and has never led to a primary.
  private var reachesOnlyReplica = false
  /// Why the latest attempt to connect to the primary failed.
  private var lastFailure = "it has not replied"

  package unowned let manager: UpstreamManager
  private lazy var roleChecker = RoleChecker(self)
  private lazy var sentinels = manager.options.sentinel.map { SentinelDiscovery($0, monitor: self) }
  private var probes: RoleProbes?
  /// Restarts the connection attempts that wait until the primary is known.
  private var postponed: [() -> Void] = []
  private lazy var addressCheckedAt = manager.now
  private var primarySeenAt: NIODeadline?
  private(set) var hasReachedPrimary = false
  private var refusedCommands: Set<String> = []

  package init(_ manager: UpstreamManager) {
    self.manager = manager
    manager.topology = self
  }

  /// Whether the primary is one of several servers, so that a replica is never taken for it.
  private var discoversPrimary: Bool { sentinels != nil || probes != nil }

  package var followsAddress: Bool { !discoversPrimary && cluster == nil }

  /// Whether commands are waiting for a failover that is in progress.
  private var isFailingOver: Bool { sentinels?.isFailingOver ?? false }

  /// Healthy also while only replicas are available: a sidecar that is not ready takes its Pod out
  /// of service, and with it the reads that still work.
  package var health: Health {
    if manager.credentialsMonitor.isRefused {
      return .unhealthy("the server refuses the proxy's credentials; check --remote-password-file")
    }
    if let cluster { return cluster.health }
    if reachesOnlyReplica {
      return .unhealthy("the server is a replica; set --remote-address to the primary")
    }
    let hasPrimary =
      !manager.isPrimaryDown && !manager.isPrimarySilent
      && manager.sharedConnections(.primary).contains(where: \.isOpen)
    let hasReplica = manager.sharedConnections(.reader).contains(where: \.isOpen)
    guard hasPrimary || hasReplica || isFailingOver else {
      return .unhealthy("there is no connection to the primary: \(lastFailure)")
    }
    return .healthy
  }

  /// Opens the first connections.
  package func start() {
    if sentinels != nil { tick() }
    manager.pool(UpstreamKey(role: .primary)).shared.connect()
    if manager.splitsReads { manager.pool(UpstreamKey(role: .reader)).shared.connect() }
  }

  /// Closes the connections to sentinels, probed servers and the nodes of a cluster.
  package func close() {
    for connection in cluster?.nodes.connections ?? [] { connection.close() }
    sentinels?.close()
    probes.take()?.close()
    resumePostponed()
  }

  /// Follows DNS and checks the servers. Call it once a second.
  package func performMaintenance(now: NIODeadline) {
    followDNS(.primary, now)
    checkPrimary()
    cluster?.performMaintenance(now: now)
    if cluster == nil, manager.splitsReads {
      followDNS(.reader, now)
      roleChecker.checkReplicas()
    } else {
      for upstream in manager.sharedConnections(.reader) { upstream.retire() }
    }
  }

  package func foundCluster(as identity: ClientIdentity) {
    if let cluster {
      if identity == .proxy { cluster.identity = identity }
    } else if sentinels == nil {
      cluster = Cluster(identity: identity, manager: manager) { [weak self] in
        self?.onSlotsUpdated?()
      }
      manager.isCluster = true
      manager.isPrimaryDown = false
      close()
    }
  }

  package func inspect(error: Span<UInt8>, from upstream: UpstreamConnection) {
    roleChecker.inspect(error: error, from: upstream)
  }

  package func proxyUserChanged() { cluster?.nodes.retire { $0.key.identity == .proxy } }

  /// Retires connections to addresses that DNS no longer returns, and connects to new addresses.
  private func followDNS(_ role: UpstreamRole, _ now: NIODeadline) {
    manager.resolver.refresh(role, until: now + manager.options.connectTimeout) { [self] in
      guard let servers = manager.endpoints[role], !manager.isClosed else { return }
      startProbesIfNeeded()
      for pool in manager.pools(for: role) {
        pool.retire { !servers.contains($0.address) }
        let wanted = role == .primary ? 1 : servers.readerConnectionCount(at: now)
        let isInUse =
          pool.lastUse + manager.options.maximumIdleTime > now || pool.key == .init(role: role)
        if isInUse, pool.shared.connections.count(where: \.isSharable) < wanted {
          pool.shared.connect()
        }
      }
    }
  }

  private func tick() {
    guard !manager.isClosed, discoversPrimary else { return }
    manager.eventLoop.assumeIsolated().scheduleTask(in: Self.tickInterval) { [self] in tick() }
    sentinels?.tick()
    probes?.tick()
    resumePostponed()
  }

  /// Starts to probe roles once the configured names resolve to several servers.
  private func startProbesIfNeeded() {
    guard !discoversPrimary, cluster == nil,
      manager.endpoints[.primary]?.hasSeveralServers == true
    else { return }
    probes = RoleProbes(monitor: self)
    tick()
  }

  // MARK: Opening connections

  package func postpone(
    _ role: UpstreamRole, until deadline: NIODeadline, resume: @escaping () -> Void
  ) -> Bool {
    startProbesIfNeeded()
    guard !manager.isClosed, manager.now < deadline else { return false }
    let isUnknown = sentinels?.knowsPrimary == false || probes?.isSettled == false
    guard isUnknown || (role == .primary && isFailingOver) else { return false }
    postponed.append(resume)
    return true
  }

  /// Restarts all postponed attempts. Those that still have to wait are postponed again.
  func resumePostponed() {
    for resume in exchange(&postponed, with: []) { resume() }
  }

  package func candidates(for role: UpstreamRole) -> [SocketAddress] {
    let now = manager.now
    let all = manager.endpoints[role]?.candidates(at: now) ?? []
    guard role == .primary, let election = probes?.election else { return all }
    return all.filter { election.allows($0) }
  }

  package func rejectionReason(
    for status: ServerStatus?, at address: SocketAddress, as role: UpstreamRole
  ) -> String? {
    guard let status else { return nil }
    if role == .primary {
      guard status.role == .replica else { return nil }
      if discoversPrimary { return "it is a replica" }
      // Any node can tell a cluster's slots, and only `--reader-routing` accepts stale reads.
      let isUsable = cluster != nil || manager.splitsReads
      return isUsable ? nil : "it is a replica; set --remote-address to the primary"
    }
    if status.role == .primary {
      // Sentinels list a former primary as a replica before they have reconfigured it.
      let isListed = sentinels != nil && manager.options.addresses(.reader).isEmpty
      let isOtherPrimary = probes?.election.otherPrimaries.contains(address) ?? false
      return isListed || isOtherPrimary ? "it does not replicate the primary" : nil
    }
    switch status.link {
    case .up: return nil
    case .neverUp: return "the replica has not synchronized with its primary yet"
    case .down(let seconds):
      guard manager.isPrimaryDown else { return "the replica has lost the link to its primary" }
      guard let seconds, let primarySeenAt else { return nil }
      let outage = (manager.now - primarySeenAt).nanoseconds / 1_000_000_000
      return seconds > outage + Self.stalenessLimit ? "the replica's data is too old" : nil
    }
  }

  package func record(_ result: UpstreamResult, for role: UpstreamRole) {
    for command in (try? result.get())?.serverInfo.refusedCommands ?? [] {
      reportRefusal(of: command)
    }
    guard role == .primary else { return }
    switch result {
    case .success(let upstream):
      manager.isPrimarySilent = false
      if upstream.serverInfo.status?.role != .replica { hasReachedPrimary = true }
      reachesOnlyReplica = !hasReachedPrimary
      if reachesPrimary(upstream) { setPrimaryDown(false) }
      if followsAddress { leaveServers(otherThan: upstream.serverInfo) }
    case .failure(let failure):
      lastFailure = failure.reason
      if case .unreachable = failure, primaryConnections.isEmpty { setPrimaryDown(true) }
    }
  }

  package func reportRefusal(of command: String) {
    guard refusedCommands.insert(command).inserted else { return }
    let effect =
      switch command {
      case "INFO": "the newer of two primaries and an empty replica cannot be recognized"
      case "ROLE": "roles are read from HELLO; a replica that lost its link is not recognized"
      case "COMMAND": "a built-in command table is used"
      case "SUBSCRIBE": "failovers are noticed by polling the sentinels, up to a second later"
      case "SENTINEL MASTER": "a stale sentinel and the start of a failover cannot be recognized"
      case "SENTINEL REPLICAS": "replicas are not discovered"
      default: "the primary is not discovered"
      }
    manager.logger.warning(
      "The proxy may not run \(command); allow it in the user's ACL",
      metadata: ["effect": "\(effect)"])
  }

  // MARK: Changes of the primary

  /// Stops using connections to a primary that has been replaced, or is about to be.
  ///
  /// - Parameters:
  ///   - closing: Connections to close at once. What they still acknowledged would be lost.
  ///   - retiring: Connections that may finish their commands.
  func abandonPrimary(closing: (UpstreamConnection) -> Bool, retiring: (UpstreamConnection) -> Bool)
  {
    manager.generation += 1
    for pool in manager.pools(for: .primary) {
      for upstream in pool.connections where closing(upstream) { upstream.abort() }
      pool.retire(where: retiring)
    }
  }

  /// Reconnects after an outage without waiting for the pools' backoff.
  func primaryFound() {
    guard manager.isPrimaryDown else { return }
    if probes != nil { setPrimaryDown(false) }
    for key in manager.pools.keys where key.role == .primary {
      manager.connector.open(key) { [self] result in
        if case .success(let upstream) = result { manager.pool(key).add(upstream) }
      }
    }
  }

  // MARK: Availability

  /// Checks that the primary responds.
  ///
  /// Connections to an unresponsive primary stay open for their clients: it may only be busy.
  private func checkPrimary() {
    let connections = primaryConnections
    defer { if !discoversPrimary { followAddress() } }
    guard !connections.isEmpty else { return }
    var responds = false
    for upstream in connections {
      if upstream.isIdle {
        responds = true
        guard cluster == nil else { continue }
        upstream.query(StatusQuery.hello.command) { [self] reply in
          let status = ServerStatus(reply)
          if followsAddress {
            // `followAddress` leaves a server that has become a replica.
            if let status { upstream.serverInfo.status = status }
          } else if rejectionReason(for: status, at: upstream.address, as: .primary) != nil {
            upstream.retire()
          }
        }
      } else if !upstream.recordMissedCheck() {
        responds = true
      }
    }
    setPrimaryDown(!responds)
  }

  /// Replaces the connections to a frozen or demoted server, because new ones to the same address
  /// may reach its successor, as behind a Kubernetes Service.
  private func followAddress() {
    let connections = manager.sharedConnections(.primary)
    for upstream in connections where upstream.isRetiring && !upstream.hasClients() {
      // A server that still responds must get the writes of clients that did not wait for a reply.
      if upstream.recordMissedCheck() { upstream.abort() }
    }
    for upstream in connections where upstream.isSharable {
      let isDemoted = upstream.serverInfo.status?.role == .replica && cluster == nil
      guard upstream.isSilent || isDemoted else { continue }
      if upstream.isSilent, !exchange(&manager.isPrimarySilent, with: true) {
        manager.logger.warning("The primary does not respond; new clients get new connections")
      }
      for other in allPrimaryConnections { other.mayBeOutdated = true }
      manager.endpoints[.primary]?.expire()
      roleChecker.avoid(upstream.address, as: .primary)
      manager.pool(UpstreamKey(role: .primary)).shared.connect()
    }
    guard followsAddress, addressCheckedAt + Self.addressCheckInterval <= manager.now,
      let key = allPrimaryConnections.filter({ $0.serverInfo.runID != nil }).randomElement()?.key
    else { return }
    addressCheckedAt = manager.now
    manager.connector.open(key) { try? $0.get().close() }
  }

  /// Ends the connections to any other server than the primary that the address has just led to.
  private func leaveServers(otherThan new: ServerInfo) {
    guard new.status?.role != .replica, !new.isBusy else { return }
    for upstream in allPrimaryConnections {
      let isLeased = upstream.owner != nil
      let isKnown = new.runID != nil && upstream.serverInfo.runID != nil
      let isOther =
        isKnown ? upstream.serverInfo.runID != new.runID : upstream.mayBeOutdated && isLeased
      upstream.mayBeOutdated = false
      guard isOther else { continue }
      if isLeased || upstream.isSilent { upstream.abort() } else { upstream.retire() }
    }
  }

  private var allPrimaryConnections: [UpstreamConnection] {
    manager.pools(for: .primary).flatMap(\.connections)
  }

  /// Whether other servers could serve reads or be promoted while the primary is down.
  package var hasReplicas: Bool {
    discoversPrimary
      || (manager.splitsReads && manager.options.reader != nil && cluster == nil)
  }

  private var primaryConnections: [UpstreamConnection] {
    manager.sharedConnections(.primary).filter { $0.isSharable && reachesPrimary($0) }
  }

  /// A connection that is not logged in has no known role, so it may lead to any probed server.
  private func reachesPrimary(_ upstream: UpstreamConnection) -> Bool {
    probes == nil || upstream.serverInfo.status != nil
  }

  private func setPrimaryDown(_ isDown: Bool) {
    if !isDown { primarySeenAt = manager.now }
    guard hasReplicas, isDown != manager.isPrimaryDown, !manager.isClosed else { return }
    manager.isPrimaryDown = isDown
    guard isDown else { return manager.logger.notice("The primary is available again") }
    guard manager.splitsReads else { return manager.logger.warning("The primary is unavailable") }
    manager.logger.warning("The primary is unavailable; replicas serve reads if they can")
    manager.pool(UpstreamKey(role: .reader)).shared.connect()
    manager.wakeReads()
  }
}
