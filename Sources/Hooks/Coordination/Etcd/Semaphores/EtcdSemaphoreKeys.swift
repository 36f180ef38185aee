import EtcdClient
import PodContract

/// The etcd keys of one semaphore:
///
/// - `_queue/<namespace>/<key>/<UUID>`: A placeholder for each free permit.
/// - `_heartbeat/<namespace>/<key>/<token>`: An in-flight permit, which a Pod holds. Its value is
///   ``Holder/text``, and its holder renews its lease.
/// - `_permit_line/<namespace>/<key>/<id>`: A Pod that waits for a permit.
/// - `_semaphore/<namespace>/<key>`: The number of permits and the counters, as an
///   ``EtcdSemaphoreRecord``.
///
/// No namespace starts with `_`, so these keys never collide with locks (`<namespace>/<key>/…`).
struct EtcdSemaphoreKeys: Sendable {
  /// The two groups of keys that represent permits.
  enum KeyGroup: String, Sendable, CaseIterable {
    case queue = "_queue/"
    case inFlight = "_heartbeat/"
  }

  let prefix: String
  let key: NamespacedKey

  private var path: String { EtcdPath.of(key) }

  var record: String { "\(prefix)_semaphore/\(path)" }
  var queue: String { all(.queue) }
  var inFlight: String { all(.inFlight) }
  /// The prefix of all waiters' keys.
  var waitQueue: String { "\(prefix)_permit_line/\(path)/" }

  func waiter(_ waiter: Waiter) -> String { waitQueue + waiter.id }

  /// The prefix of all of this semaphore's keys in a group.
  func all(_ keyGroup: KeyGroup) -> String { "\(prefix)\(keyGroup.rawValue)\(path)/" }

  func permit(_ token: Token) -> String { inFlight + EtcdPath.encoded(token.text) }

  func newPlaceholder() -> [UInt8] { Array((queue + Token.uuid().text).utf8) }

  /// The write that adds one free permit.
  func putPlaceholder(lease: EtcdLease?) -> EtcdTransaction.Operation {
    .put(key: newPlaceholder(), value: [], lease: lease)
  }

  /// Returns the token in the key of an in-flight permit.
  func token(of etcdKey: [UInt8]) -> Token {
    Token(String(decoding: etcdKey.dropFirst(inFlight.utf8.count), as: UTF8.self))
  }

  /// Returns the semaphore that a placeholder or permit belongs to, or nil for any other key.
  static func key(of etcdKey: [UInt8], _ keyGroup: KeyGroup, prefix: String) -> NamespacedKey? {
    let start = (prefix + keyGroup.rawValue).utf8
    guard etcdKey.starts(with: start), let slash = etcdKey.lastIndex(of: UInt8(ascii: "/")),
      slash >= start.count
    else { return nil }
    return EtcdPath.namespacedKey(etcdKey[start.count..<slash])
  }

  /// A random position in the queue, so that concurrent callers seldom pick the same placeholder.
  ///
  /// Placeholder names are random, so a narrow prefix is as likely to have one as the whole queue,
  /// and etcd searches it without walking tens of thousands of keys.
  struct Sample: Sendable {
    let record: String
    let prefix: String
    let start: [UInt8]

    /// Reads the record, the first placeholder after `start` and the first one under `prefix`.
    var reads: [EtcdTransaction.Operation] {
      [
        .get(record), .range(EtcdRange(.prefix(prefix, after: start), limit: 1)),
        .range(EtcdRange(.prefix(prefix), limit: 1)),
      ]
    }

    /// Extracts the record and a placeholder from a transaction that began with `reads`.
    static func parse(_ result: EtcdTransactionResult) -> (VersionedSemaphoreRecord, EtcdKeyValue?)
    {
      let placeholder = result.keyValues(at: 1).first ?? result.keyValues(at: 2).first
      return (VersionedSemaphoreRecord(result.keyValues(at: 0).first), placeholder)
    }
  }

  /// Picks a random position in the queue of free permits.
  ///
  /// - Parameter expected: The expected number of placeholders, or 0 to search the whole queue.
  func sample(expecting expected: Int) -> Sample {
    let uuid = Token.uuid().text
    var digits = 0
    // The prefix covers at least 16 placeholders of a full queue.
    while digits < 4, expected >> (4 * digits) >= 256 { digits += 1 }
    return Sample(
      record: record, prefix: queue + uuid.prefix(digits), start: Array((queue + uuid).utf8))
  }
}

extension Token {
  /// Creates a permit token that sorts in the order of acquisition. It is a version 8 UUID (RFC
  /// 9562, section 5.8) with 48 bits of etcd's revision followed by 74 random bits.
  static func permit(revision: Int64) -> Token {
    let random = uuid().text
    let digits = String(UInt64(truncatingIfNeeded: revision) & 0xFFFF_FFFF_FFFF, radix: 16)
    let padded = String(repeating: "0", count: 12 - digits.utf8.count) + digits
    return Token("\(padded.prefix(8))-\(padded.suffix(4))-8\(random.dropFirst(15))")
  }
}
