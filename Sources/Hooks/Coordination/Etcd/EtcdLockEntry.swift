import EtcdClient
import PodContract

/// The etcd key and value of one contender for a lock: a client that holds it or is trying to.
struct EtcdLockEntry: Sendable {
  let keyValue: EtcdKeyValue
  /// Nil if another program took the lock, such as `etcdctl lock`.
  let holder: Holder?

  init(_ keyValue: EtcdKeyValue) {
    self.keyValue = keyValue
    holder = keyValue.valueText.flatMap { LockRecord(parsing: $0).holder }
  }

  /// The lock's record. Its token is the full etcd key.
  var record: LockRecord {
    LockRecord(token: Token(String(decoding: keyValue.key, as: UTF8.self)), holder: holder)
  }

  var fencingToken: UInt64 { UInt64(clamping: keyValue.createRevision) }
  /// False while the lock has no Pod UID, because the webhook took it before the Pod existed.
  var isBound: Bool { holder?.podUID != nil }

  /// Whether this Pod may renew or release the lock. A lock of another program is never available.
  func isAvailable(to podUID: String?) -> Bool { holder?.isAvailable(to: podUID) ?? false }

  /// Encodes `<nonce> <pod uid or -> <JSON>`. The nonce makes each attempt's value unique, so
  /// comparing the value identifies the attempt.
  static func value(nonce: Token, holder: Holder) -> [UInt8] {
    Array(LockRecord(token: nonce, holder: holder).text.utf8)
  }
}
