import RedisTopology
import RedisUpstream

/// One client's shared connection to each primary of a cluster, for as long as neither the slots nor
/// the connections change. Commands for one slot that use it cannot overtake each other.
struct PrimaryConnections {
  private var version = -1
  private var byShard: [RequestConnection?] = []

  /// Returns nil if something has changed since ``update(from:settings:)``, or the node is unusable.
  func connection(for slot: Int, in cluster: Cluster) -> RequestConnection? {
    guard version == cluster.nodes.version, let shard = cluster.map.shardIndex(of: slot),
      let connection = byShard[shard], !connection.isSilent
    else { return nil }
    return connection
  }

  /// No command may be in flight on the earlier connections.
  mutating func update(from cluster: Cluster, settings: UpstreamKey) {
    byShard = cluster.map.shards.map { cluster.nodes.existingConnection(to: $0.primary, settings) }
    version = cluster.nodes.version
  }
}
