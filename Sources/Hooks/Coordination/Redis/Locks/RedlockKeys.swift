import PodContract

/// The Redis keys of one lock: the lock itself, the counter that issues its fencing tokens, and its
/// wait queue.
struct RedlockKeys: Sendable {
  /// How long a fencing counter outlives its lock.
  static let retention = Duration.seconds(30 * 24 * 3600)

  let lock: String
  let fencingCounter: String
  let waitQueue: RedisWaitQueueKeys

  init(prefix: String, key: NamespacedKey) {
    // No Kubernetes namespace starts with `_`, so auxiliary keys never collide with a lock.
    lock = "\(prefix)\(key)"
    fencingCounter = "\(prefix)_fence/\(key)"
    waitQueue = RedisWaitQueueKeys(prefix: "\(prefix)_line", key: key)
  }

  /// Returns the lock that a Redis key names, or nil for any other key.
  static func lockKey(of redisKey: String, prefix: String) -> NamespacedKey? {
    guard redisKey.hasPrefix(prefix) else { return nil }
    let rest = redisKey.dropFirst(prefix.count)
    return rest.hasPrefix("_") ? nil : NamespacedKey(parsing: String(rest))
  }
}
