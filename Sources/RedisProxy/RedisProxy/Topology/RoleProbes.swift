import Logging
import NIOCore
import Redis

/// Finds the primary among several configured addresses by polling each server's role.
final class RoleProbes {
  /// Ticks for which the first choice waits for servers that have not replied.
  private static let startupTicks = 4

  private(set) var election = PrimaryElection()
  /// Whether the first choice has been made, even if it found no primary.
  private(set) var isSettled = false

  private unowned let worker: ProxyWorker
  private var probes: [SocketAddress: RoleProbe] = [:]
  private var ticks = 0
  private var isSuspended = false

  init(worker: ProxyWorker) { self.worker = worker }

  /// Acts on the last round of replies and starts the next one.
  func tick() {
    ticks += 1
    if ticks > Self.startupTicks { elect() }
    isSuspended = true
    let addresses = worker.endpoints[.primary]?.addresses ?? []
    for address in Array(probes.keys) where !addresses.contains(address) {
      probes.removeValue(forKey: address)?.close()
    }
    for address in addresses {
      let probe =
        probes[address]
        ?? RoleProbe(address: address, worker: worker) { [weak self] in self?.electIfComplete() }
      probes[address] = probe
      probe.poll()
    }
    isSuspended = false
    electIfComplete()
  }

  func close() {
    isSuspended = true
    for probe in probes.values { probe.close() }
  }

  private func electIfComplete() {
    if !isSuspended, !probes.values.contains(where: \.isWaiting) { elect() }
  }

  private func elect() {
    let before = election
    election.update(probes.compactMapValues(\.status), at: worker.now)
    isSettled = true
    let primary = election.primary
    if let primary, !election.otherPrimaries.isSubset(of: before.otherPrimaries) {
      let others = election.otherPrimaries.map(\.description).sorted().joined(separator: ", ")
      worker.logger.warning(
        "Several servers report the primary role; only one of them is used",
        metadata: ["server": "\(primary)", "ignored": "\(others)"])
    }
    if primary != before.primary {
      if before.primary != nil { worker.metrics.primaryChanges += 1 }
      if let primary {
        worker.logger.notice("Found the primary", metadata: ["server": "\(primary)"])
      } else {
        worker.logger.warning("The primary has become a replica")
      }
      worker.monitor.abandonPrimary(
        closing: { $0.address == before.primary }, retiring: { $0.address != primary })
    }
    if election.isConfirmed, !before.isConfirmed || primary != before.primary {
      worker.monitor.primaryFound()
    }
    worker.monitor.resumePostponed()
  }
}

/// Polls one server's role over a separate connection.
private final class RoleProbe {
  /// Ticks between attempts to reach a server that is down or refuses the login.
  private static let retryTicks = 3

  /// Nil while the server is unreachable or does not report its role.
  private(set) var status: ServerStatus?
  private(set) var isWaiting = false

  private let address: SocketAddress
  private unowned let worker: ProxyWorker
  private let onResult: () -> Void
  private var connection: ControlConnection?
  private var query = StatusQuery.info
  private var ticksUntilRetry = 0
  /// The server requires a login, and the proxy has no credentials of its own.
  private var needsClientLogin = false

  init(address: SocketAddress, worker: ProxyWorker, onResult: @escaping () -> Void) {
    self.address = address
    self.worker = worker
    self.onResult = onResult
  }

  func poll() {
    if let connection {
      if isWaiting { connection.tick() } else { sendQuery() }
    } else if ticksUntilRetry > 0 {
      ticksUntilRetry -= 1
    } else {
      connect()
    }
  }

  func close() { connection?.close("it is no longer needed") }

  private func connect() {
    var identity = ClientIdentity.proxy
    if needsClientLogin {
      let pools = worker.pools.values.filter { $0.key.identity != .proxy }
      guard let latest = pools.max(by: { $0.lastUse < $1.lastUse }) else { return }
      identity = latest.key.identity
    }
    let name = worker.endpoints[.primary]?.name(of: address)
    let credentials = worker.connector.credentials(of: identity, at: name)
    let opened = ControlConnection(credentials: credentials) { [self] _ in
      // A failover closes the connections to the promoted server, so reconnect on the next tick.
      ticksUntilRetry = status == nil ? Self.retryTicks : 0
      connection = nil
      finish(nil)
    }
    connection = opened
    query = .info
    sendQuery()
    opened.open(to: address, tls: { try worker.connector.tls(for: name) }, worker: worker)
  }

  private func sendQuery() {
    isWaiting = true
    connection?.send(query.command) { [self] reply in
      if let reported = ServerStatus(reply) {
        checkOrigin(of: reported)
      } else if let fallback = query.fallback(after: reply) {
        worker.monitor.reportRefusal(of: query.command.name)
        query = fallback
        sendQuery()
      } else if reply.errorCode == "NOAUTH" {
        needsClientLogin = true
        close()
      } else {
        // A server that is busy with a script keeps its role.
        finish(status)
      }
    }
  }

  /// Finds out, once per replication ID, whether a primary was promoted or only restarted.
  private func checkOrigin(of reported: ServerStatus) {
    guard reported.role == .primary, reported.previousReplicationID != nil else {
      return finish(reported)
    }
    if let status, status.replicationID == reported.replicationID {
      return finish(reported, hasReplicated: status.hasReplicated)
    }
    connection?.send(RESPCommand("INFO", "stats")) { [self] reply in
      let received = ServerStatus.fields(of: reply)["total_net_repl_input_bytes"]
      finish(reported, hasReplicated: received != "0")
    }
  }

  private func finish(_ reported: ServerStatus?, hasReplicated: Bool? = nil) {
    status = reported
    if let hasReplicated { status?.hasReplicated = hasReplicated }
    isWaiting = false
    onResult()
  }
}
