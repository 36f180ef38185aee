import PodContract

/// The Redis keys of one lock: the lock itself, the counter that issues its fencing tokens, its last
/// holder, and its wait queue.
struct RedlockKeys: Sendable {
  /// How long a fencing counter and a last holder outlive their lock.
  static let retention = Duration.seconds(30 * 24 * 3600)

  let key: NamespacedKey
  let lock: String
  let fencingCounter: String
  let lastHolder: String
  let waitQueue: RedisWaitQueueKeys

  init(prefix: String, key: NamespacedKey) {
    self.key = key
    // No Kubernetes namespace starts with `_`, so auxiliary keys never collide with a lock.
    lock = "\(prefix)\(key)"
    fencingCounter = "\(prefix)_fence/\(key)"
    // A tenant's ACL covers the prefix of its wait queues.
    lastHolder = "\(prefix)_line/\(key.namespace)/last/\(key.key)"
    waitQueue = RedisWaitQueueKeys(prefix: "\(prefix)_line", key: key)
  }

  /// The value of ``lastHolder`` for this lock, or an empty string if it has none.
  func lastHolderID(of record: LockRecord) -> String {
    record.holder?.lastHolderID(of: key, token: record.token) ?? ""
  }

  /// Returns the lock that a Redis key names, or nil for any other key.
  static func lockKey(of redisKey: String, prefix: String) -> NamespacedKey? {
    guard redisKey.hasPrefix(prefix) else { return nil }
    let rest = redisKey.dropFirst(prefix.count)
    return rest.hasPrefix("_") ? nil : NamespacedKey(parsing: String(rest))
  }
}
