import Core
import EtcdClient

/// The etcd keys of one lock.
///
/// The layout is that of etcd's concurrency recipe
/// (https://github.com/etcd-io/etcd/tree/main/client/v3/concurrency), so `etcdctl lock
/// <namespace>/<key>` contends for the same lock.
struct EtcdLockKeys: Sendable {
  let prefix: String
  let key: NamespacedKey

  /// The prefix of all contenders' keys. The lock's key is percent-encoded, so the locks `a` and
  /// `a/b` never overlap and no name contains whitespace.
  var contenders: String { "\(prefix)\(key.namespace)/\(Self.encoded(key.key))/" }

  /// The read that returns the owner: the contender with the lowest create revision.
  var ownerRange: EtcdRange { EtcdRange(.prefix(contenders), limit: 1, order: .createRevision) }

  /// The key of one contender, which is also its token.
  func contender(_ lease: EtcdLease) -> String { contenders + String(lease.id, radix: 16) }

  /// Whether the token has the form of a contender key of this lock.
  func mayOwn(_ token: Token) -> Bool {
    let contenders = contenders.utf8
    guard token.text.utf8.starts(with: contenders) else { return false }
    return Self.isLeaseID(token.text.utf8.dropFirst(contenders.count))
  }

  /// The prefix of all waiters' keys. No namespace starts with `_`.
  var waitQueue: String { "\(prefix)_line/\(key.namespace)/\(Self.encoded(key.key))/" }

  func waiter(_ waiter: Waiter) -> String { waitQueue + waiter.id }

  /// The key whose presence makes an abandoned attempt to acquire the lock fail, in case its
  /// request is still in flight.
  func voidMarker(nonce: Token) -> String { "\(prefix)_void/\(key.namespace)/\(nonce.text)" }

  /// Returns the lock that a contender key belongs to, or nil for any other key.
  static func lockKey(of etcdKey: [UInt8], prefix: String) -> NamespacedKey? {
    guard etcdKey.starts(with: prefix.utf8) else { return nil }
    let rest = etcdKey.dropFirst(prefix.utf8.count)
    guard let slash = rest.lastIndex(of: UInt8(ascii: "/")), isLeaseID(rest[(slash + 1)...]) else {
      return nil
    }
    return namespacedKey(rest[..<slash])
  }

  /// Parses `<namespace>/<encoded key>`.
  static func namespacedKey(_ path: some Collection<UInt8>) -> NamespacedKey? {
    let parts = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    guard parts.count == 2, !parts[0].isEmpty, parts[0].allSatisfy(isNamespaceByte),
      let key = PercentEncoding.decodeText(parts[1]), !key.isEmpty,
      encoded(key).utf8.elementsEqual(parts[1])
    else { return nil }
    return NamespacedKey(namespace: String(decoding: parts[0], as: UTF8.self), key: key)
  }

  private static func isNamespaceByte(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
      UInt8(ascii: "-"), UInt8(ascii: "."):
      true
    default: false
    }
  }

  /// Whether the bytes are a lease ID as Go's `%x` prints it: lower-case hex without leading zeros.
  private static func isLeaseID(_ digits: some Collection<UInt8>) -> Bool {
    guard (1...16).contains(digits.count), digits.first != UInt8(ascii: "0") else { return false }
    return digits.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "f"): true
      default: false
      }
    }
  }

  // MARK: Percent-encoding

  static func encoded(_ text: String) -> String {
    var result = ""
    for scalar in text.unicodeScalars {
      let isEncoded =
        scalar == "%" || scalar == "/" || scalar.properties.isWhitespace
        || scalar.properties.generalCategory == .control
      guard isEncoded else {
        result.unicodeScalars.append(scalar)
        continue
      }
      for byte in UTF8.encode(scalar) ?? .init() {
        result += byte < 16 ? "%0" : "%"
        result += String(byte, radix: 16, uppercase: true)
      }
    }
    return result
  }
}
