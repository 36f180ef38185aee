import FoundationEssentials

/// A request to read a range of etcd keys.
package struct EtcdRange: Sendable {
  /// The property by which the keys are sorted, in ascending order.
  package enum Order: Sendable, Hashable {
    case key, createRevision
  }

  package var range: EtcdKeyRange
  /// The maximum number of keys, or 0 for no limit.
  package var limit: Int
  package var order: Order
  package var keysOnly: Bool

  /// Creates a read. A `limit` of 0 returns all keys, and `keysOnly` omits their values.
  package init(
    _ range: EtcdKeyRange, limit: Int = 0, order: Order = .key, keysOnly: Bool = false
  ) {
    self.range = range
    self.limit = limit
    self.order = order
    self.keysOnly = keysOnly
  }

  var message: Etcdserverpb_RangeRequest {
    var message = Etcdserverpb_RangeRequest()
    message.key = Data(range.start)
    message.rangeEnd = Data(range.end)
    message.limit = Int64(limit)
    if order == .createRevision {
      message.sortOrder = .ascend
      message.sortTarget = .create
    }
    message.keysOnly = keysOnly
    return message
  }
}

/// The response to an ``EtcdRange``.
package struct EtcdRangeResult: Sendable {
  package let keyValues: [EtcdKeyValue]
  /// Whether the limit excluded any keys.
  package let hasMore: Bool
  package let header: EtcdResponseHeader

  init(_ message: Etcdserverpb_RangeResponse) {
    keyValues = message.kvs.map(EtcdKeyValue.init)
    hasMore = message.more
    header = EtcdResponseHeader(message.header)
  }
}

/// The cluster's state at the time of a response.
package struct EtcdResponseHeader: Sendable, Hashable {
  /// The revision of etcd's key space.
  package let revision: Int64
  /// The responding member's Raft term. If a later linearizable read has the same term, the leader
  /// did not change in between.
  package let raftTerm: UInt64

  init(_ header: Etcdserverpb_ResponseHeader) {
    revision = header.revision
    raftTerm = header.raftTerm
  }
}
