import EtcdClient
import Synchronization

/// An etcd lease, with the local time from which its TTL is counted.
struct GrantedLease: Sendable {
  let id: EtcdLease
  /// The time just before the lease was requested or renewed.
  var start: Duration
  /// The TTL that etcd granted, which may exceed the requested one.
  var ttl: Duration
  /// The Raft term in which the lease was granted.
  let raftTerm: UInt64

  /// The time until which the lease has certainly not expired.
  var validUntil: Duration { start + ttl.minusClockDrift }
}

/// The lease of a lock or permit that this process holds.
protocol HeldLease: Sendable {
  var lease: GrantedLease { get set }
  /// The target of a move to a new lease whose outcome is unknown. It is never revoked.
  var pending: GrantedLease? { get set }
}

extension HeldLease {
  /// Returns the updated state if `entry` shows that the pending move succeeded, and nil otherwise.
  /// This spares a slow or full cluster a second move.
  func completingMove(shownBy entry: EtcdKeyValue) -> Self? {
    guard let pending, entry.lease == pending.id else { return nil }
    var moved = self
    moved.lease = GrantedLease(
      id: pending.id, start: lease.start, ttl: lease.ttl, raftTerm: pending.raftTerm)
    moved.pending = nil
    return moved
  }
}

/// A bounded, thread-safe cache of per-key state. It is emptied when it is full.
///
/// Keys are compared by their bytes, as etcd compares them, and not by Unicode equivalence.
final class EtcdKeyCache<Value: Sendable>: Sendable {
  private static var capacity: Int { 10_000 }

  private let values = Mutex<[[UInt8]: Value]>([:])

  subscript(name: String) -> Value? {
    get { values.withLock { $0[Array(name.utf8)] } }
    set { update(name) { $0 = newValue } }
  }

  /// Reads and changes one entry atomically.
  func update<Result: Sendable>(_ name: String, _ body: (inout Value?) -> Result) -> Result {
    let key = Array(name.utf8)
    return values.withLock { values in
      var value = values.removeValue(forKey: key)
      let result = body(&value)
      if value != nil, values.count >= Self.capacity { values = [:] }
      values[key] = value
      return result
    }
  }
}
