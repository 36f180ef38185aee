import NIOCore
import RedisUpstream

/// Tracks on which connection `WAIT` and `WAITAOF` would cover all writes of one client.
///
/// A server keeps one replication offset per connection: that of the connection's last replicated
/// command. A client of the proxy writes on many connections, so the one that carries its `WAIT`
/// usually needs a barrier first: a no-op write that advances its offset (``ReplicationBarrier``).
struct WriteHistory {
  /// What an offset is valid for. A later case includes the earlier one.
  enum Scope: Comparable { case replicas, appendOnlyFile }

  /// A key that the client has written, from which a barrier derives a key that its ACL allows.
  var sampleKey: ByteBuffer?
  /// Whether the server has refused a barrier that publishes.
  var isPublishRefused = false

  /// The connection of the last write or barrier.
  private var lastConnection: UpstreamConnection?
  /// How far the offset of `lastConnection` covers all writes; nil if it does not.
  private var coverage: Scope?
  /// `UpstreamManager.primaryEpoch` at the last write. It changes after a restart or a failover.
  private var epoch = 0
  /// Whether some writes may have gone to an earlier primary.
  private var spansServers = false

  /// Records a command that may write.
  ///
  /// - Parameter epoch: The current `UpstreamManager.primaryEpoch`.
  mutating func recordWrite(on upstream: UpstreamConnection, epoch: Int) {
    if lastConnection !== upstream {
      spansServers = mayBeMissing(on: upstream, epoch: epoch)
      coverage = lastConnection == nil ? .appendOnlyFile : nil
      lastConnection = upstream
    }
    self.epoch = epoch
  }

  /// Records that a barrier has moved the offset of `upstream` past all earlier writes.
  mutating func recordBarrier(_ scope: Scope, on upstream: UpstreamConnection, epoch: Int) {
    recordWrite(on: upstream, epoch: epoch)
    coverage = scope
  }

  /// Whether the offset of `upstream` is past all writes.
  func isCovered(_ scope: Scope, on upstream: UpstreamConnection) -> Bool {
    guard let lastConnection else { return true }
    guard lastConnection === upstream, let coverage else { return false }
    return coverage >= scope && !spansServers
  }

  /// Whether the server behind `upstream` may lack writes, because of a restart or a failover.
  func mayBeMissing(on upstream: UpstreamConnection, epoch: Int) -> Bool {
    if spansServers { return true }
    guard let lastConnection, lastConnection !== upstream,
      !lastConnection.isOpen || lastConnection.isRetiring
    else { return false }
    return epoch != self.epoch || lastConnection.address != upstream.address
  }
}
