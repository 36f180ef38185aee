import Synchronization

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
