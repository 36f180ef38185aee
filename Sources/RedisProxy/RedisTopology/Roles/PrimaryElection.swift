import NIOCore
import RedisUpstream

/// Chooses the primary among servers that report their own roles.
///
/// The choice changes only when the primary is demoted or unreachable, or when one of its replicas
/// has been promoted. Any other server that calls itself a primary, such as one that restarted
/// without its `replicaof` setting, gets no commands.
struct PrimaryElection {
  /// How long a server that also reported the primary role cannot replace the chosen one after that
  /// became unreachable. Its data may be stale.
  static let exclusionPeriod = TimeAmount.seconds(30)

  private(set) var primary: SocketAddress?
  /// Whether ``primary`` reported that role in the last update.
  private(set) var isConfirmed = false
  /// Other servers that reported the primary role in the last update.
  private(set) var otherPrimaries: Set<SocketAddress> = []
  private var excludedUntil: [SocketAddress: NIODeadline] = [:]

  /// Whether a connection for the primary may be attempted to `address`.
  func allows(_ address: SocketAddress) -> Bool {
    isConfirmed ? address == primary : excludedUntil[address] == nil
  }

  /// - Parameter statuses: The latest status of each server that is reachable.
  mutating func update(_ statuses: [SocketAddress: ServerStatus], at now: NIODeadline) {
    if let current = primary, statuses[current]?.role == .replica {
      primary = nil
      excludedUntil = [:]
    }
    excludedUntil = excludedUntil.filter { $0.value > now && statuses[$0.key]?.role != .replica }
    let primaries = statuses.filter { $0.value.role == .primary }
    primary = Self.best(of: candidates(among: primaries)) ?? primary
    isConfirmed = false
    otherPrimaries = []
    guard let chosen = primary, let status = primaries[chosen] else { return }
    isConfirmed = true
    excludedUntil[chosen] = nil
    for (address, other) in primaries where address != chosen {
      // The same replication ID means another address of the same server.
      if other.replicationID != nil, other.replicationID == status.replicationID { continue }
      otherPrimaries.insert(address)
      // Without a replication ID, the other server may be the newer one.
      if other.replicationID != nil { excludedUntil[address] = now + Self.exclusionPeriod }
    }
  }

  /// The servers that may replace the current choice.
  private func candidates(
    among primaries: [SocketAddress: ServerStatus]
  ) -> [SocketAddress: ServerStatus] {
    if let primary, let current = primaries[primary] {
      return primaries.filter { $0.value.wasPromoted(from: current) }
    }
    return primaries.filter { address, status in
      excludedUntil[address] == nil && !primaries.values.contains { $0.wasPromoted(from: status) }
    }
  }

  /// Ties are broken by address, so that all proxies choose the same server.
  private static func best(of servers: [SocketAddress: ServerStatus]) -> SocketAddress? {
    func rank(_ address: SocketAddress, _ status: ServerStatus) -> (Int64, Int64, String) {
      (status.connectedReplicas, status.offset, address.description)
    }
    return servers.max { rank($0.key, $0.value) < rank($1.key, $1.value) }?.key
  }
}
