import Synchronization

/// A bounded, thread-safe cache of what this process knows about etcd keys, such as the leases of
/// the locks that it holds. It is emptied when it is full.
///
/// Keys are compared by their bytes, as etcd compares them, and not by Unicode equivalence.
final class EtcdKeyCache<Value: Sendable>: Sendable {
  private static var capacity: Int { 10_000 }

  private let values = Mutex<[[UInt8]: Value]>([:])

  subscript(etcdKey: String) -> Value? {
    get { values.withLock { $0[Array(etcdKey.utf8)] } }
    set { update(etcdKey) { $0 = newValue } }
  }

  /// Reads and changes one entry atomically.
  func update<Result: Sendable>(_ etcdKey: String, _ body: (inout Value?) -> Result) -> Result {
    let key = Array(etcdKey.utf8)
    return values.withLock { values in
      var value = values.removeValue(forKey: key)
      let result = body(&value)
      if value != nil, values.count >= Self.capacity { values = [:] }
      values[key] = value
      return result
    }
  }
}
