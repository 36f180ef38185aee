import Core
import EtcdClient
import Synchronization

/// Writes the keys in which etcd keeps each lock's last holder.
///
/// Such a key outlives its lock by about a day, so that locks which are used only once leave nothing behind. All
/// that one process writes within an hour share a lease, which is never renewed.
final class EtcdLastHolders: Sendable {
  /// After this long, a holder writes its key again.
  static let interval = Duration.seconds(3600)
  private static let retention = Duration.seconds(24 * 3600)

  private let etcd: EtcdBackend
  private let lease = Mutex<TimedEtcdLease?>(nil)

  init(_ etcd: EtcdBackend) { self.etcd = etcd }

  /// Returns the operations that make a lock's last holder this ID. There are none for nil.
  ///
  /// - Throws: If a new lease is needed, and is not granted before the deadline.
  func write(_ id: String?, of keys: EtcdLockKeys, deadline: Duration) async throws(EtcdError)
    -> [EtcdTransaction.Operation]
  {
    guard let id else { return [] }
    if let known = lease.withLock({ $0 }), etcd.time.now < known.start + Self.interval {
      return [.put(keys.lastHolder, id, lease: known.id)]
    }
    let granted = try await etcd.grantLease(ttl: Self.retention, deadline: deadline)
    lease.withLock { $0 = granted }
    return [.put(keys.lastHolder, id, lease: granted.id)]
  }

  /// Call this if etcd has lost a lease.
  func forgetLease() { lease.withLock { $0 = nil } }
}
