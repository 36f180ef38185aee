import Coordination
import PodContract
import Redis

/// Simulates another implementation of the same layout. It releases the value that it took, uses
/// its own clock, and writes whole seconds.
struct OtherImplementation {
  let queue: SemaphoreRedis
  let key: NamespacedKey
  /// How far its clock is ahead.
  var skew: Int = 0

  private func now() async throws -> Int { Int(try await queue.serverTime()) + skew }

  private var list: String { "queue/\(key)" }
  private var set: String { "heartbeat/\(key)" }

  /// Returns stale permits to the queue, and fills it.
  func reconcile(_ length: Int, staleAfter: Int = 120) async throws {
    let limit = try await now() - staleAfter
    for value in try await queue.strings("ZRANGEBYSCORE", set, "-inf", "\(limit)") {
      try await queue.direct.command("ZREM", set, value)
      try await queue.direct.command("RPUSH", list, value)
    }
    let free = try await queue.direct.command("LLEN", list).integer ?? 0
    let busy = try await queue.direct.command("ZCARD", set).integer ?? 0
    for _ in 0..<max(0, Int64(length) - free - busy) {
      try await queue.direct.command("RPUSH", list, Token.uuid().text)
    }
  }

  func take() async throws -> String? {
    guard let value = try await queue.direct.command("LPOP", list).string else { return nil }
    try await heartbeat(value)
    return value
  }

  func heartbeat(_ value: String) async throws {
    try await queue.direct.command("ZADD", set, "\(now())", value)
  }

  func release(_ value: String) async throws {
    try await queue.direct.command("ZREM", set, value)
    try await queue.direct.command("RPUSH", list, value)
  }
}
