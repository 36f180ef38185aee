/// A change of a key.
package struct EtcdEvent: Sendable, Hashable {
  package enum Change: Sendable, Hashable {
    case put(EtcdKeyValue)
    case deleted(key: [UInt8])
  }

  package let change: Change
  /// The store's revision that the change made.
  package let revision: Int64

  init(_ message: Mvccpb_Event) {
    switch message.type {
    case .delete: change = .deleted(key: Array(message.kv.key))
    case .put, .UNRECOGNIZED: change = .put(EtcdKeyValue(message.kv))
    }
    revision = message.kv.modRevision
  }
}
