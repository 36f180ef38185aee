import LocalKubelet
import LocalServers
import Testing

/// Simulates another implementation of the Redis key layout with raw commands. It uses whole
/// seconds, returns the same value that it popped, and stores a lock as a bare token.
struct OtherImplementation: Sendable {
  let cluster: LocalCluster
  /// In the namespace `team-a`.
  let key: String

  private var queue: String { "queue/team-a/\(key)" }
  private var heartbeats: String { "heartbeat/team-a/\(key)" }
  private var lock: String { "team-a/\(key)" }

  private func now() async throws -> Int {
    try #require(Int(try await cluster.redisCLI(cluster.queue, "TIME").first ?? ""))
  }

  func fill(_ values: String...) async throws {
    for value in values { try await cluster.redisCLI(cluster.queue, "RPUSH", queue, value) }
  }

  /// - Returns: nil if the queue is empty.
  func take() async throws -> String? {
    guard let value = try await cluster.redisCLI(cluster.queue, "LPOP", queue).first, !value.isEmpty
    else { return nil }
    try await heartbeat(value)
    return value
  }

  func heartbeat(_ value: String) async throws {
    let time = try await now()
    try await cluster.redisCLI(cluster.queue, "ZADD", heartbeats, "\(time)", value)
  }

  func release(_ value: String) async throws {
    try await cluster.redisCLI(cluster.queue, "ZREM", heartbeats, value)
    try await cluster.redisCLI(cluster.queue, "RPUSH", queue, value)
  }

  /// - Returns: whether the lock was free on all servers.
  func takeLock(_ token: String, seconds: Int, on servers: [RedisServer]) async throws -> Bool {
    var isFree = true
    for server in servers {
      let result = try await cluster.redisCLI(server, "SET", lock, token, "NX", "EX", "\(seconds)")
      if result.first != "OK" { isFree = false }
    }
    return isFree
  }

  func releaseLock(_ token: String, on servers: [RedisServer]) async throws {
    let script = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"
    for server in servers { try await cluster.redisCLI(server, "EVAL", script, "1", lock, token) }
  }

  func hasLock(_ token: String, on server: RedisServer) async throws -> Bool {
    try await cluster.redisCLI(server, "GET", lock) == [token]
  }

  /// Whether any client holds the lock.
  func isLocked(on server: RedisServer) async throws -> Bool {
    try await cluster.redisCLI(server, "EXISTS", lock) == ["1"]
  }
}
