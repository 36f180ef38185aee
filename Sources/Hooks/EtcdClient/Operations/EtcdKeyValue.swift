/// An etcd key with its value and metadata.
package struct EtcdKeyValue: Sendable, Hashable {
  package let key: [UInt8]
  package let value: [UInt8]
  /// The revision at which the key was created. Updates do not change it.
  package let createRevision: Int64
  package let lease: EtcdLease?

  /// Nil if it is not UTF-8.
  package var valueText: String? { String(validating: value, as: UTF8.self) }
}

extension EtcdKeyValue {
  init(_ message: Mvccpb_KeyValue) {
    self.init(
      key: Array(message.key), value: Array(message.value),
      createRevision: message.createRevision,
      lease: message.lease == 0 ? nil : EtcdLease(message.lease))
  }
}
