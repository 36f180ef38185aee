/// A change to an etcd key, as a watch reports it.
package struct EtcdEvent: Sendable, Hashable {
  /// The new state of the key.
  package enum Change: Sendable, Hashable {
    case put(EtcdKeyValue)
    case deleted(key: [UInt8])
  }

  package let change: Change
  /// The revision at which the change happened.
  package let revision: Int64

  init(_ message: Mvccpb_Event) {
    switch message.type {
    case .delete: change = .deleted(key: Array(message.kv.key))
    case .put, .UNRECOGNIZED: change = .put(EtcdKeyValue(message.kv))
    }
    revision = message.kv.modRevision
  }
}
