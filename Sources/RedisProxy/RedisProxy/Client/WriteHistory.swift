import NIOCore

/// Tracks on which connection `WAIT` and `WAITAOF` would cover all writes of one client.
///
/// A server keeps one replication offset per connection: that of the connection's last replicated
/// command. A client of the proxy writes on many connections, so the one that carries its `WAIT`
/// usually needs a ``ReplicationBarrier`` first.
struct WriteHistory {
  /// What an offset is valid for. A later case includes the earlier one.
  enum Scope: Comparable { case replicas, appendOnlyFile }

  /// A key that the client has written, from which a barrier derives a key that its ACL allows.
  var sampleKey: ByteBuffer?
  /// Whether the server has refused a barrier that publishes.
  var isPublishRefused = false

  /// The connection of the last write or barrier.
  private var last: UpstreamConnection?
  /// How far the offset of `last` covers all writes; nil if it does not.
  private var coverage: Scope?
  private var epoch = 0
  private var spansServers = false

  /// Records a command that may write.
  ///
  /// - Parameter epoch: The current ``ProxyWorker/primaryEpoch``.
  @inline(__always)
  mutating func recordWrite(on upstream: UpstreamConnection, epoch: Int) {
    if last !== upstream {
      spansServers = mayBeMissing(on: upstream, epoch: epoch)
      coverage = last == nil ? .appendOnlyFile : nil
      last = upstream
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
    guard let last else { return true }
    guard last === upstream, let coverage else { return false }
    return coverage >= scope && !spansServers
  }

  /// Whether the server behind `upstream` may lack writes, because of a restart or a failover.
  func mayBeMissing(on upstream: UpstreamConnection, epoch: Int) -> Bool {
    if spansServers { return true }
    guard let last, last !== upstream, !last.isOpen || last.isRetiring else { return false }
    return epoch != self.epoch || last.address != upstream.address
  }
}
