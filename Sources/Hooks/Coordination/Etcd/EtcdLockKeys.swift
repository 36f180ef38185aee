import EtcdClient
import PodContract

/// The etcd keys of one lock.
///
/// The layout is that of etcd's concurrency recipe
/// (https://github.com/etcd-io/etcd/tree/main/client/v3/concurrency), so `etcdctl lock
/// <namespace>/<key>` contends for the same lock.
struct EtcdLockKeys: Sendable {
  let prefix: String
  let key: NamespacedKey

  /// The prefix of all contenders' keys.
  var contenders: String { "\(prefix)\(EtcdPath.of(key))/" }

  /// The read that returns the owner: the contender with the lowest create revision.
  var ownerRange: EtcdRange { EtcdRange(.prefix(contenders), limit: 1, order: .createRevision) }

  /// The key of one contender, which is also its token.
  func contender(_ lease: EtcdLease) -> String { contenders + String(lease.id, radix: 16) }

  /// Whether the token has the form of a contender key of this lock.
  func mayOwn(_ token: Token) -> Bool {
    let contenders = contenders.utf8
    guard token.text.utf8.starts(with: contenders) else { return false }
    return Self.isLeaseID(token.text.utf8.dropFirst(contenders.count))
  }

  /// The prefix of all waiters' keys. No namespace starts with `_`.
  var waitQueue: String { "\(prefix)_line/\(EtcdPath.of(key))/" }

  /// The key with the last holder. It is outside ``waitQueue``, and inside the range that a tenant may write.
  var lastHolder: String { "\(prefix)_line/\(EtcdPath.of(key))" }

  /// The read that returns the first `limit` waiters, in order.
  func waitersRange(limit: Int) -> EtcdRange {
    EtcdRange(.prefix(waitQueue), limit: limit, order: .createRevision)
  }

  func waiter(_ waiter: Waiter) -> String { waitQueue + waiter.id }

  /// The key whose presence makes an abandoned attempt to acquire the lock fail, in case its
  /// request is still in flight.
  func voidMarker(nonce: Token) -> String { "\(prefix)_void/\(key.namespace)/\(nonce.text)" }

  /// Returns the lock that a contender key belongs to, or nil for any other key.
  static func lockKey(of etcdKey: [UInt8], prefix: String) -> NamespacedKey? {
    guard etcdKey.starts(with: prefix.utf8) else { return nil }
    let rest = etcdKey.dropFirst(prefix.utf8.count)
    guard let slash = rest.lastIndex(of: UInt8(ascii: "/")), isLeaseID(rest[(slash + 1)...]) else {
      return nil
    }
    return EtcdPath.namespacedKey(rest[..<slash])
  }

  /// Whether the bytes are a lease ID as Go's `%x` prints it: lower-case hex without leading zeros.
  private static func isLeaseID(_ digits: some Collection<UInt8>) -> Bool {
    guard (1...16).contains(digits.count), digits.first != UInt8(ascii: "0") else { return false }
    return digits.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "f"): true
      default: false
      }
    }
  }
}
