/// A single etcd key, or a half-open range of keys in byte order.
package struct EtcdKeyRange: Sendable, Hashable {
  /// The first key.
  package let start: [UInt8]
  /// The exclusive end. It is empty for a single key, and one zero byte for an unbounded range.
  package let end: [UInt8]

  private init(_ start: [UInt8], _ end: [UInt8]) {
    self.start = start
    self.end = end
  }

  /// Exactly one key.
  package static func key(_ key: [UInt8]) -> EtcdKeyRange { EtcdKeyRange(key, []) }
  package static func key(_ key: String) -> EtcdKeyRange { .key(Array(key.utf8)) }

  /// All keys with the prefix.
  package static func prefix(_ prefix: [UInt8]) -> EtcdKeyRange {
    // etcd rejects an empty key. The lowest valid one is a single zero byte.
    prefix.isEmpty ? EtcdKeyRange([0], [0]) : EtcdKeyRange(prefix, Self.end(of: prefix))
  }

  package static func prefix(_ prefix: String) -> EtcdKeyRange { .prefix(Array(prefix.utf8)) }

  /// All keys with the prefix that sort after `key`, for pagination.
  package static func prefix(_ prefix: String, after key: [UInt8]) -> EtcdKeyRange {
    EtcdKeyRange(key + [0], EtcdKeyRange.prefix(prefix).end)
  }

  /// Returns the first key after all keys with the prefix, or a zero byte if there is none.
  private static func end(of prefix: [UInt8]) -> [UInt8] {
    var end = prefix
    while let last = end.popLast() {
      if last < 0xFF { return end + [last + 1] }
    }
    return [0]
  }
}
