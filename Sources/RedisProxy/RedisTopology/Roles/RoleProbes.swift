import Logging
import NIOCore
import Redis
import RedisUpstream

/// Finds the Redis primary among several configured servers when Sentinel is not used.
///
/// A probe polls one server for its replication role, and ``PrimaryElection`` chooses from the
/// results. A tick is one call of ``tick()``, which ``ServerMonitor`` makes every 250 ms.
final class RoleProbes {
  /// Ticks for which the first choice waits for servers that have not replied.
  private static let startupTicks = 4

  private(set) var election = PrimaryElection()
  /// Whether the first choice has been made, even if it found no primary.
  private(set) var isSettled = false

  private unowned let monitor: ServerMonitor
  private unowned let manager: UpstreamManager
  private var probes: [SocketAddress: RoleProbe] = [:]
  private var reportedPrimaries: Set<SocketAddress> = []
  private var tickCount = 0
  private var defersElection = false

  init(monitor: ServerMonitor) {
    self.monitor = monitor
    manager = monitor.manager
  }

  /// Acts on the last round of replies and starts the next one.
  func tick() {
    tickCount += 1
    if tickCount > Self.startupTicks { elect() }
    defersElection = true
    let addresses = manager.endpoints[.primary]?.addresses ?? []
    for address in Array(probes.keys) where !addresses.contains(address) {
      probes.removeValue(forKey: address)?.close()
    }
    for address in addresses {
      let probe =
        probes[address]
        ?? RoleProbe(address: address, monitor: monitor) { [weak self] in self?.electIfComplete() }
      probes[address] = probe
      probe.poll()
    }
    defersElection = false
    electIfComplete()
  }

  func close() {
    defersElection = true
    for probe in probes.values { probe.close() }
  }

  private func electIfComplete() {
    if !defersElection, !probes.values.contains(where: \.isAwaitingReply) { elect() }
  }

  private func elect() {
    let before = election
    election.update(probes.compactMapValues(\.status), at: manager.now)
    isSettled = true
    let primary = election.primary
    // Only a connection shows whether these are the shards of a cluster.
    let conflict = monitor.hasReachedPrimary ? election.otherPrimaries : []
    if let primary, !conflict.isSubset(of: exchange(&reportedPrimaries, with: conflict)) {
      let others = conflict.map(\.text).sorted().joined(separator: ", ")
      manager.logger.warning(
        "Several servers report the primary role; only one of them is used",
        metadata: ["server": "\(primary.text)", "ignored": "\(others)"])
    }
    if primary != before.primary {
      if before.primary != nil { manager.metrics.primaryChanges += 1 }
      if let primary {
        manager.logger.notice("Found the primary", metadata: ["server": "\(primary.text)"])
      } else {
        manager.logger.warning("The primary has become a replica")
      }
      monitor.abandonPrimary(
        closing: { $0.address == before.primary }, retiring: { $0.address != primary })
    }
    if election.isConfirmed, !before.isConfirmed || primary != before.primary {
      monitor.primaryFound()
    }
    monitor.resumePostponed()
  }
}

/// Polls one server's role over a separate connection.
private final class RoleProbe {
  /// Ticks between attempts to reach a server that is down or refuses the login.
  private static let retryTicks = 3

  /// Nil while the server is unreachable or does not report its role.
  private(set) var status: ServerStatus?
  private(set) var isAwaitingReply = false

  private let address: SocketAddress
  private unowned let monitor: ServerMonitor
  private unowned let manager: UpstreamManager
  private let onPollFinished: () -> Void
  private var connection: RequestConnection?
  private var query = StatusQuery.info
  private var ticksUntilRetry = 0
  /// The server requires a login, and the proxy has no credentials of its own.
  private var needsClientLogin = false

  init(address: SocketAddress, monitor: ServerMonitor, onPollFinished: @escaping () -> Void) {
    self.address = address
    self.monitor = monitor
    manager = monitor.manager
    self.onPollFinished = onPollFinished
  }

  func poll() {
    if let connection {
      if isAwaitingReply { connection.tick() } else { sendQuery() }
    } else if ticksUntilRetry > 0 {
      ticksUntilRetry -= 1
    } else {
      connect()
    }
  }

  func close() { connection?.close() }

  private func connect() {
    var identity = ClientIdentity.proxy
    if needsClientLogin {
      let pools = manager.pools.values.filter { $0.key.identity != .proxy }
      guard let latest = pools.max(by: { $0.lastUse < $1.lastUse }) else { return }
      identity = latest.key.identity
    }
    let configuredAddress = manager.endpoints[.primary]?.configuredAddress(of: address)
    let credentials = manager.connector.credentials(of: identity, at: configuredAddress)
    let newConnection = RequestConnection(
      monitoring: address, credentials: credentials, manager: manager
    ) { [self] _ in
      // A failover closes the connections to the promoted server, so reconnect on the next tick.
      ticksUntilRetry = status == nil ? Self.retryTicks : 0
      connection = nil
      finishPoll(nil)
    }
    connection = newConnection
    query = .info
    sendQuery()
    let tls = Result { try manager.connector.tls(for: configuredAddress) }
    newConnection.open([address], tls: tls, timeout: .seconds(5))
  }

  private func sendQuery() {
    isAwaitingReply = true
    connection?.query(query.command) { [self] reply in
      if let reported = ServerStatus(reply) {
        checkWhetherPromoted(of: reported)
      } else if let fallback = query.fallback(after: reply) {
        monitor.reportRefusal(of: query.command.name)
        query = fallback
        sendQuery()
      } else if reply.errorCode == "NOAUTH" {
        needsClientLogin = true
        close()
      } else {
        // A server that is busy with a script keeps its role.
        finishPoll(status)
      }
    }
  }

  /// Finds out, once per replication ID, whether a primary was promoted or only restarted.
  private func checkWhetherPromoted(of reported: ServerStatus) {
    guard reported.role == .primary, reported.previousReplicationID != nil else {
      return finishPoll(reported)
    }
    if let status, status.replicationID == reported.replicationID {
      return finishPoll(reported, hasReplicated: status.hasReplicated)
    }
    connection?.query(RESPCommand("INFO", "stats")) { [self] reply in
      let received = ServerStatus.fields(of: reply)["total_net_repl_input_bytes"]
      finishPoll(reported, hasReplicated: received != "0")
    }
  }

  private func finishPoll(_ reported: ServerStatus?, hasReplicated: Bool? = nil) {
    status = reported
    if let hasReplicated { status?.hasReplicated = hasReplicated }
    isAwaitingReply = false
    onPollFinished()
  }
}
