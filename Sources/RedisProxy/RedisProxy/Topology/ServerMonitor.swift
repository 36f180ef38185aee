import Logging
import NIOCore
import Redis

/// Tracks which Redis server is the primary and whether it is available, and moves the connections
/// of one worker (event loop) when that changes.
///
/// The primary comes from ``SentinelDiscovery``, from polling the servers' roles (``RoleProbes``)
/// if several are configured, or else is the one configured address.
final class ServerMonitor {
  /// The interval of the timer for sentinel polls and role probes.
  static let tickInterval = TimeAmount.milliseconds(250)
  /// Seconds before the primary's failure that a replica may have lost its link and still be read.
  private static let stalenessLimit: Int64 = 30

  /// A connection attempt that waits until the primary is known.
  private struct Postponed {
    let role: UpstreamRole
    let deadline: NIODeadline
    let resume: () -> Void
  }

  /// Changes whenever connections to the primary that are still being opened become invalid.
  private(set) var generation = 0
  /// Whether the primary has stopped replying, and no new connection has succeeded since.
  private(set) var isPrimarySilent = false
  /// Whether the primary's address leads to a replica, and has never led to a primary.
  private(set) var reachesOnlyReplica = false
  /// Why the latest attempt to connect to the primary failed.
  private(set) var lastFailure = "it has not replied"

  private unowned let worker: ProxyWorker
  private let sentinels: SentinelDiscovery?
  private var probes: RoleProbes?
  private var postponed: [Postponed] = []
  private var primarySeenAt: NIODeadline?
  private var hasReachedPrimary = false
  private var refusedCommands: Set<String> = []

  init(_ worker: ProxyWorker) {
    self.worker = worker
    sentinels = worker.options.sentinel.map { SentinelDiscovery($0, worker: worker) }
  }

  /// Whether the primary is one of several servers, so that a replica is never taken for it.
  private var discoversPrimary: Bool { sentinels != nil || probes != nil }

  /// Whether commands are waiting for a failover that is in progress.
  var isFailingOver: Bool { sentinels?.isFailingOver ?? false }

  func start() { if sentinels != nil { tick() } }

  func close() {
    sentinels?.close()
    probes.take()?.close()
    resumePostponed()
  }

  private func tick() {
    guard !worker.isClosed, discoversPrimary else { return }
    worker.eventLoop.assumeIsolated().scheduleTask(in: Self.tickInterval) { [self] in tick() }
    sentinels?.tick()
    probes?.tick()
    resumePostponed()
  }

  /// Starts to probe roles once the configured names resolve to several servers.
  func startProbesIfNeeded() {
    guard !discoversPrimary, worker.cluster == nil,
      worker.endpoints[.primary]?.hasSeveralServers == true
    else { return }
    probes = RoleProbes(worker: worker)
    tick()
  }

  // MARK: Opening connections

  /// Delays a connection attempt while it is not known where the primary is.
  ///
  /// - Returns: False if the attempt can go ahead now. Otherwise `resume` is called later.
  func postpone(
    _ role: UpstreamRole, until deadline: NIODeadline, resume: @escaping () -> Void
  ) -> Bool {
    startProbesIfNeeded()
    guard shouldPostpone(role, until: deadline) else { return false }
    postponed.append(Postponed(role: role, deadline: deadline, resume: resume))
    return true
  }

  func resumePostponed() {
    let all = postponed
    postponed = []
    for attempt in all {
      if shouldPostpone(attempt.role, until: attempt.deadline) {
        postponed.append(attempt)
      } else {
        attempt.resume()
      }
    }
  }

  private func shouldPostpone(_ role: UpstreamRole, until deadline: NIODeadline) -> Bool {
    guard !worker.isClosed, worker.now < deadline else { return false }
    if sentinels?.knowsPrimary == false || probes?.isSettled == false { return true }
    return role == .primary && isFailingOver
  }

  /// The addresses to try for a role, in order.
  func candidates(for role: UpstreamRole) -> [SocketAddress] {
    let now = worker.now
    let all = worker.endpoints[role]?.candidates(at: now) ?? []
    guard role == .primary, let election = probes?.election else { return all }
    return all.filter { election.allows($0) }
  }

  /// Why the server at `address` must not be used for `role`; nil if it may be used.
  func rejectionReason(
    for status: ServerStatus?, at address: SocketAddress, as role: UpstreamRole
  ) -> String? {
    guard let status else { return nil }
    if role == .primary {
      return discoversPrimary && status.role == .replica ? "it is a replica" : nil
    }
    if status.role == .primary {
      // Sentinels list a former primary as a replica before they have reconfigured it.
      let isListed = sentinels != nil && worker.options.addresses(.reader).isEmpty
      let isOtherPrimary = probes?.election.otherPrimaries.contains(address) ?? false
      return isListed || isOtherPrimary ? "it does not replicate the primary" : nil
    }
    switch status.link {
    case .up: return nil
    case .neverUp: return "the replica has not synchronized with its primary yet"
    case .down(let seconds):
      guard worker.isPrimaryDown else { return "the replica has lost the link to its primary" }
      guard let seconds, let primarySeenAt else { return nil }
      let outage = (worker.now - primarySeenAt).nanoseconds / 1_000_000_000
      return seconds > outage + Self.stalenessLimit ? "the replica's data is too old" : nil
    }
  }

  /// Updates the primary's availability from the result of a connection attempt.
  func record(_ result: UpstreamResult, for role: UpstreamRole) {
    guard role == .primary else { return }
    switch result {
    case .success(let upstream):
      isPrimarySilent = false
      if upstream.serverInfo.status?.role != .replica { hasReachedPrimary = true }
      reachesOnlyReplica = !hasReachedPrimary
      if reachesPrimary(upstream) { setPrimaryDown(false) }
    case .failure(let failure):
      lastFailure = failure.reason
      if case .unreachable = failure, primaryConnections.isEmpty { setPrimaryDown(true) }
    }
  }

  /// Logs once that a command is forbidden or disabled, and what the proxy loses by that.
  func reportRefusal(of command: String) {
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
    worker.logger.warning(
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
    generation += 1
    for pool in worker.pools(for: .primary) {
      pool.abort(where: closing)
      pool.retire(where: retiring)
    }
  }

  /// Reconnects after an outage without waiting for the pools' backoff.
  func primaryFound() {
    guard worker.isPrimaryDown else { return }
    if probes != nil { setPrimaryDown(false) }
    for key in worker.pools.keys where key.role == .primary {
      worker.connector.open(key) { [self] result in
        if case .success(let upstream) = result { worker.pool(key).add(upstream) }
      }
    }
  }

  // MARK: Availability

  /// Checks that the primary responds. Call once a second.
  ///
  /// Connections to an unresponsive primary stay open for their clients: it may only be busy.
  func checkPrimary() {
    let connections = primaryConnections
    defer { if !discoversPrimary { followAddress() } }
    guard !connections.isEmpty else { return }
    var responds = false
    for upstream in connections {
      if upstream.isIdle {
        responds = true
        guard hasReplicas else { continue }
        upstream.query(StatusQuery.hello.command) { [self] reply in
          let status = ServerStatus(reply)
          if rejectionReason(for: status, at: upstream.address, as: .primary) != nil {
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
    let connections = worker.sharedConnections(.primary)
    for upstream in connections where upstream.isRetiring && !upstream.hasClients() {
      // A server that still responds must get the writes of clients that did not wait for a reply.
      if upstream.recordMissedCheck() { upstream.abort() }
    }
    for upstream in connections where upstream.isSharable {
      let isDemoted = upstream.serverInfo.status?.role == .replica && worker.cluster == nil
      guard upstream.isSilent || isDemoted else { continue }
      if upstream.isSilent, !exchange(&isPrimarySilent, with: true) {
        worker.logger.warning("The primary does not respond; new clients get new connections")
      }
      worker.endpoints[.primary]?.expire()
      worker.roleChecker.avoid(upstream.address, as: .primary)
      worker.pool(UpstreamKey(role: .primary)).shared.connect()
    }
  }

  /// Whether other servers could serve reads while the primary is down.
  var hasReplicas: Bool {
    discoversPrimary
      || (worker.splitsReads && worker.options.reader != nil && worker.cluster == nil)
  }

  private var primaryConnections: [UpstreamConnection] {
    worker.sharedConnections(.primary).filter { $0.isSharable && reachesPrimary($0) }
  }

  /// A connection that is not logged in has no known role, so it may lead to any probed server.
  private func reachesPrimary(_ upstream: UpstreamConnection) -> Bool {
    probes == nil || upstream.serverInfo.status != nil
  }

  private func setPrimaryDown(_ isDown: Bool) {
    if !isDown { primarySeenAt = worker.now }
    guard hasReplicas, isDown != worker.isPrimaryDown, !worker.isClosed else { return }
    worker.isPrimaryDown = isDown
    guard isDown else { return worker.logger.notice("The primary is available again") }
    worker.logger.warning("The primary is unavailable; replicas serve reads if they can")
    worker.pool(UpstreamKey(role: .reader)).shared.connect()
    wakeReads()
  }

  /// Lets reads that wait for the primary try the replicas.
  func wakeReads() {
    for pool in worker.pools(for: .primary) { pool.shared.wakeReads() }
  }
}
