import Logging
import NIOCore
import Redis

/// Which server is what, and what becomes of connections when that changes.
final class RoleChecker {
  /// The least time between two look-ups of roles.
  private static let refreshInterval = TimeAmount.seconds(1)

  private unowned let worker: ProxyWorker
  private var lastRefresh = NIODeadline.distantPast

  init(_ worker: ProxyWorker) { self.worker = worker }

  /// Looks for the errors that mean that servers have changed their roles.
  ///
  /// A script can answer with any error, so the server itself is asked before anything is done
  /// about connections that others use.
  func inspect(error: Span<UInt8>, from upstream: UpstreamConnection) {
    let isAboutWrites = error.starts(with: "-READONLY ")
    let isUnavailable = error.starts(with: "-LOADING ") || error.starts(with: "-MASTERDOWN ")
    guard isUnavailable || (isAboutWrites && upstream.key.role == .primary) else { return }
    guard lastRefresh + Self.refreshInterval <= worker.now else {
      // Newer ones have been made to what there is.
      if upstream.openedAt <= lastRefresh { upstream.retire() }
      return
    }
    guard let peer = peer(of: upstream) else { return refreshRoles(because: upstream) }
    if isAboutWrites {
      queryStatus(of: peer) { [self] status in
        if status.role == .replica { refreshRoles(because: upstream) }
      }
    } else {
      // Refused for the same reason as any other command.
      peer.query(RESPCommand("DBSIZE")) { [self] reply in
        if reply.error != nil { refreshRoles(because: upstream) }
      }
    }
  }

  /// A connection to the same server that can be asked something: best one of the proxy's own user,
  /// since that of a client may not be allowed to.
  private func peer(of upstream: UpstreamConnection) -> UpstreamConnection? {
    let peers = worker.sharedConnections(upstream.key.role)
      .filter { $0.address == upstream.address && $0.isSharable }
    if let peer = peers.first(where: { $0.key.identity == .proxy }) { return peer }
    return upstream.owner == nil && upstream.isOpen ? upstream : peers.first
  }

  /// Asks for a server's status with the most informative command that the user may run.
  private func queryStatus(
    of upstream: UpstreamConnection, _ then: @escaping (ServerStatus) -> Void
  ) {
    let query = upstream.serverInfo.statusQuery
    upstream.query(query.command) { [self] reply in
      if let status = ServerStatus(reply) { return then(status) }
      guard let fallback = query.fallback(after: reply) else { return }
      worker.monitor.reportRefusal(of: query.command.name)
      upstream.serverInfo.statusQuery = fallback
      queryStatus(of: upstream, then)
    }
  }

  /// Asks again who is what: no further commands on the connections that there are.
  private func refreshRoles(because upstream: UpstreamConnection) {
    let now = worker.now
    guard lastRefresh + Self.refreshInterval <= now else { return }
    lastRefresh = now
    worker.metrics.roleLookups += 1
    worker.logger.notice(
      "Refreshing the servers' roles",
      metadata: ["server": "\(upstream.address)", "role": "\(upstream.key.role.name)"])
    let role = upstream.key.role
    worker.endpoints[role]?.expire()
    avoid(upstream.address, as: role)
  }

  /// No further commands to an address as long as there are others.
  private func avoid(_ address: SocketAddress, as role: UpstreamRole) {
    worker.endpoints[role]?.failed(address, at: worker.now)
    for pool in worker.pools(for: role) {
      pool.retire { $0.address == address }
    }
  }

  /// Stops reading from replicas that are out of date or do not respond. Call once a second.
  func checkReplicas() {
    for upstream in worker.sharedConnections(.reader) where upstream.isSharable {
      let address = upstream.address
      if upstream.hasInternalRequest {
        guard upstream.recordMissedCheck() else { continue }
        worker.logger.warning("A replica does not respond", metadata: ["server": "\(address)"])
        avoid(address, as: .reader)
        // Closing the connections moves their unanswered reads to another server.
        for other in worker.sharedConnections(.reader)
        where other.address == address && other.retriesReads {
          other.abort()
        }
        continue
      }
      queryStatus(of: upstream) { [self] status in
        guard let reason = worker.monitor.rejectionReason(for: status, at: address, as: .reader)
        else { return }
        worker.logger.warning(
          "A server is no longer used for reads",
          metadata: ["server": "\(address)", "reason": "\(reason)"])
        avoid(address, as: .reader)
      }
    }
  }
}
