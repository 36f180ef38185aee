import Synchronization

/// A bounded, thread-safe cache of the locks that this process holds, by etcd key. It is emptied
/// when it is full.
///
/// Keys are compared by their bytes, as etcd compares them, and not by Unicode equivalence.
final class EtcdLockCache: Sendable {
  private static let capacity = 10_000

  private let locks = Mutex<[[UInt8]: HeldEtcdLock]>([:])

  subscript(etcdKey: String) -> HeldEtcdLock? {
    get { locks.withLock { $0[Array(etcdKey.utf8)] } }
    set { update(etcdKey) { $0 = newValue } }
  }

  /// Reads and changes one entry atomically.
  func update(_ etcdKey: String, _ body: (inout HeldEtcdLock?) -> Void) {
    let key = Array(etcdKey.utf8)
    locks.withLock { locks in
      var lock = locks.removeValue(forKey: key)
      body(&lock)
      if lock != nil, locks.count >= Self.capacity { locks = [:] }
      locks[key] = lock
    }
  }
}
