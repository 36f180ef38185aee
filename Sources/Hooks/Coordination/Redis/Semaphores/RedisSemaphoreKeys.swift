import PodContract

/// The Redis keys of one semaphore.
///
/// Two are shared with existing installations and other implementations. `queue` is a list with one
/// placeholder for each free permit. `heartbeat` is a sorted set of the permits that Pods hold,
/// scored by the Unix time in seconds of their last heartbeat. Other implementations can ignore the
/// rest.
struct RedisSemaphoreKeys: Sendable {
  static let queuePrefix = "queue/"
  static let heartbeatPrefix = "heartbeat/"

  /// The keys in the order in which the scripts expect them.
  let all: [String]
  let waitQueue: RedisWaitQueueKeys

  init(prefix: String, key: NamespacedKey) {
    // The prefix differs from that of the semaphore's lock, which may be in the same Redis.
    waitQueue = RedisWaitQueueKeys(prefix: "\(prefix)_permit_line", key: key)
    all =
      [
        "\(prefix)\(Self.queuePrefix)\(key)", "\(prefix)\(Self.heartbeatPrefix)\(key)",
        "\(prefix)holder/\(key)", "\(prefix)semaphore/\(key)", "\(prefix)reclaimed/\(key)",
      ] + waitQueue.all
  }
}
