import FoundationEssentials

/// A condition of an etcd transaction.
package struct EtcdCompare: Sendable, Hashable {
  /// The comparison operator.
  package enum Relation: Sendable, Hashable {
    case equal, less, greater
  }

  /// The property to compare and its operand. A missing key has revision 0, and every
  /// comparison of its value fails.
  package enum Target: Sendable, Hashable {
    case createRevision(Int64)
    case value([UInt8])
  }

  package let range: EtcdKeyRange
  package let relation: Relation
  package let target: Target

  /// Creates a condition that must hold for every key in the range. An empty range is treated as
  /// one missing key.
  package init(_ range: EtcdKeyRange, _ relation: Relation, _ target: Target) {
    self.range = range
    self.relation = relation
    self.target = target
  }

  /// The condition that the range has no keys.
  package static func isEmpty(_ range: EtcdKeyRange) -> EtcdCompare {
    EtcdCompare(range, .equal, .createRevision(0))
  }

  /// Holds if the key exists and has this value.
  package static func value(of key: String, is value: [UInt8]) -> EtcdCompare {
    EtcdCompare(.key(key), .equal, .value(value))
  }

  var message: Etcdserverpb_Compare {
    var message = Etcdserverpb_Compare()
    message.key = Data(range.start)
    message.rangeEnd = Data(range.end)
    message.result =
      switch relation {
      case .equal: .equal
      case .less: .less
      case .greater: .greater
      }
    switch target {
    case .createRevision(let revision):
      message.target = .create
      message.createRevision = revision
    case .value(let value):
      message.target = .value
      message.value = Data(value)
    }
    return message
  }
}
