import FoundationEssentials

/// An atomic etcd transaction. It runs `success` if all conditions hold, and `failure` otherwise.
package struct EtcdTransaction: Sendable {
  /// One request in a branch of a transaction.
  package indirect enum Operation: Sendable {
    case range(EtcdRange)
    case put(key: [UInt8], value: [UInt8], lease: EtcdLease?)
    case delete(EtcdKeyRange)
    case transaction(EtcdTransaction)

    /// Writes a key. With a lease, etcd deletes the key when that expires.
    package static func put(
      _ key: String, _ value: String, lease: EtcdLease? = nil
    ) -> Operation {
      .put(key: Array(key.utf8), value: Array(value.utf8), lease: lease)
    }

    /// Writes a binary value. The key is deleted when `lease` expires, or never if that is nil.
    package static func put(_ key: String, _ value: [UInt8], lease: EtcdLease?) -> Operation {
      .put(key: Array(key.utf8), value: value, lease: lease)
    }

    /// Reads one key.
    package static func get(_ key: String) -> Operation { .range(EtcdRange(.key(key))) }
  }

  package var conditions: [EtcdCompare]
  /// The operations to run if all conditions hold.
  package var success: [Operation]
  /// The operations to run otherwise.
  package var failure: [Operation]

  /// Creates a transaction. Without conditions, it always runs `success`.
  package init(
    if conditions: [EtcdCompare] = [], then success: [Operation], else failure: [Operation] = []
  ) {
    self.conditions = conditions
    self.success = success
    self.failure = failure
  }

  var message: Etcdserverpb_TxnRequest {
    var message = Etcdserverpb_TxnRequest()
    message.compare = conditions.map(\.message)
    message.success = success.map(\.message)
    message.failure = failure.map(\.message)
    return message
  }
}

extension EtcdTransaction.Operation {
  fileprivate var message: Etcdserverpb_RequestOp {
    var message = Etcdserverpb_RequestOp()
    switch self {
    case .range(let range): message.requestRange = range.message
    case .put(let key, let value, let lease):
      var put = Etcdserverpb_PutRequest()
      put.key = Data(key)
      put.value = Data(value)
      put.lease = lease?.id ?? 0
      message.requestPut = put
    case .delete(let range):
      var delete = Etcdserverpb_DeleteRangeRequest()
      delete.key = Data(range.start)
      delete.rangeEnd = Data(range.end)
      message.requestDeleteRange = delete
    case .transaction(let transaction): message.requestTxn = transaction.message
    }
    return message
  }
}

/// The response to an ``EtcdTransaction``.
package struct EtcdTransactionResult: Sendable {
  /// Whether the conditions held.
  package let succeeded: Bool
  package let header: EtcdResponseHeader
  /// Whether an unresponsive member may have applied an earlier attempt of the same call.
  package let mayHaveRunBefore: Bool
  /// One element for each operation of the branch that ran, which is nil unless that was a range.
  private let ranges: [EtcdRangeResult?]

  /// Returns the result of the operation at `index`, or nil if that was not a range.
  package func range(at index: Int) -> EtcdRangeResult? {
    ranges.indices.contains(index) ? ranges[index] : nil
  }

  /// Returns the keys that the operation at `index` read. Empty if that was not a range.
  package func keyValues(at index: Int) -> [EtcdKeyValue] { range(at: index)?.keyValues ?? [] }

  init(_ message: Etcdserverpb_TxnResponse, mayHaveRunBefore: Bool) {
    succeeded = message.succeeded
    header = EtcdResponseHeader(message.header)
    self.mayHaveRunBefore = mayHaveRunBefore
    ranges = message.responses.map { operation in
      guard case .responseRange(let range) = operation.response else { return nil }
      return EtcdRangeResult(range)
    }
  }
}
