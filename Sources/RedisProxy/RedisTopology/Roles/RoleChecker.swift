import Logging
import NIOCore
import Redis
import RedisCommands
import RedisUpstream

/// Stops using a Redis server whose errors or replication status show that its role has changed.
///
/// Its connections are retired: they accept no new commands and close after their last reply.
final class RoleChecker {
  /// The minimum time between two refreshes.
  private static let refreshInterval = TimeAmount.seconds(1)

  private unowned let monitor: ServerMonitor
  private unowned let manager: UpstreamManager
  private var lastRefresh = NIODeadline.distantPast

  init(_ monitor: ServerMonitor) {
    self.monitor = monitor
    manager = monitor.manager
  }

  /// Checks an error reply for signs of a failover.
  ///
  /// A script can return any error, so the server is queried before shared connections are retired.
  func inspect(error: Span<UInt8>, from upstream: UpstreamConnection) {
    let isReadOnlyError = error.starts(with: "-READONLY ")
    let isUnavailable = error.starts(with: "-LOADING ") || error.starts(with: "-MASTERDOWN ")
    guard isUnavailable || (isReadOnlyError && upstream.key.role == .primary) else { return }
    guard lastRefresh + Self.refreshInterval <= manager.now else {
      // Connections opened since the last refresh already reflect it.
      if upstream.openedAt <= lastRefresh { upstream.retire() }
      return
    }
    guard let peer = peer(of: upstream) else { return refreshRoles(because: upstream) }
    if isReadOnlyError {
      queryStatus(of: peer) { [self] status in
        if status.role == .replica { refreshRoles(because: upstream) }
      }
    } else {
      // A server in this state refuses `DBSIZE` like any other data command.
      peer.query(RESPCommand("DBSIZE")) { [self] reply in
        if reply.error != nil { refreshRoles(because: upstream) }
      }
    }
  }

  /// Returns a connection to the same server for a query. It prefers the proxy's own user, because
  /// a client's ACL may forbid the query.
  private func peer(of upstream: UpstreamConnection) -> UpstreamConnection? {
    let peers = manager.sharedConnections(upstream.key.role)
      .filter { $0.address == upstream.address && $0.isSharable }
    if let peer = peers.first(where: { $0.key.identity == .proxy }) { return peer }
    return upstream.owner == nil && upstream.isOpen ? upstream : peers.first
  }

  /// Queries a server's status with the most informative command that the user may run.
  private func queryStatus(
    of upstream: UpstreamConnection, _ completion: @escaping (ServerStatus) -> Void
  ) {
    let query = upstream.serverInfo.statusQuery
    upstream.query(query.command) { [self] reply in
      if let status = ServerStatus(reply) { return completion(status) }
      guard let fallback = query.fallback(after: reply) else { return }
      monitor.reportRefusal(of: query.command.name)
      upstream.serverInfo.statusQuery = fallback
      queryStatus(of: upstream, completion)
    }
  }

  /// Resolves the names again and stops using the server of `upstream`.
  private func refreshRoles(because upstream: UpstreamConnection) {
    let now = manager.now
    guard lastRefresh + Self.refreshInterval <= now else { return }
    lastRefresh = now
    manager.metrics.roleLookups += 1
    manager.logger.notice(
      "Refreshing the servers' roles",
      metadata: ["server": "\(upstream.address.text)", "role": "\(upstream.key.role.name)"])
    let role = upstream.key.role
    manager.endpoints[role]?.expire()
    avoid(upstream.address, as: role)
  }

  /// Retires the connections to `address`, which is then tried last.
  func avoid(_ address: SocketAddress, as role: UpstreamRole) {
    manager.endpoints[role]?.failed(address, at: manager.now)
    for pool in manager.pools(for: role) {
      pool.retire { $0.address == address }
    }
  }

  /// Stops reading from replicas that are out of date or do not respond. Call once a second.
  func checkReplicas() {
    for upstream in manager.sharedConnections(.reader) where upstream.isSharable {
      let address = upstream.address
      if upstream.hasInternalRequest {
        guard upstream.recordMissedCheck() else { continue }
        manager.logger.warning(
          "A replica does not respond", metadata: ["server": "\(address.text)"])
        avoid(address, as: .reader)
        // Closing the connections moves their in-flight reads to another server.
        for other in manager.sharedConnections(.reader)
        where other.address == address && other.retriesReads {
          other.abort()
        }
        continue
      }
      queryStatus(of: upstream) { [self] status in
        guard let reason = monitor.rejectionReason(for: status, at: address, as: .reader)
        else { return }
        manager.logger.warning(
          "A server is no longer used for reads",
          metadata: ["server": "\(address.text)", "reason": "\(reason)"])
        avoid(address, as: .reader)
      }
    }
  }
}
