import Coordination
import Core
import LocalServers
import Logging
import NIOPosix
import PodContract
import Redis
import TestSupport

/// A Redis server, semaphore stores on it, and a client for inspecting it directly.
struct SemaphoreRedis: Sendable {
  let server: RedisServer
  let stores: [RedisSemaphoreStore]
  let direct: RedisClient

  var store: RedisSemaphoreStore { stores[0] }
}

/// Runs `body` once all stores, each with a connection of its own, are connected to a new server.
func withSemaphoreRedis<Result: Sendable>(
  stores: [RedisSemaphoreStore.Configuration] = [.withoutTimeout],
  settings: RedisServer.Settings = RedisServer.Settings(), clock: any TimeSource = SystemTime(),
  _ body: (SemaphoreRedis) async throws -> Result
) async throws -> Result {
  try await withRedisServers(count: 1, settings: settings) { servers in
    try await withSemaphoreStores(on: servers[0], stores, clock: clock) { try await body($0) }
  }
}

/// Like ``withSemaphoreRedis(stores:settings:clock:_:)``, on a server that runs already.
func withSemaphoreStores<Result: Sendable>(
  on server: RedisServer, _ configurations: [RedisSemaphoreStore.Configuration] = [.withoutTimeout],
  clock: any TimeSource = SystemTime(), _ body: (SemaphoreRedis) async throws -> Result
) async throws -> Result {
  let direct = client(of: server)
  let clients = configurations.map { _ in client(of: server) }
  let stores = zip(clients, configurations).map {
    RedisSemaphoreStore(
      clients: [(MultiThreadedEventLoopGroup.singleton.any(), $0)],
      configuration: $1, time: clock, logger: .silent)
  }
  return try await withThrowingTaskGroup(of: Void.self) { group in
    defer { group.cancelAll() }
    group.addTask { try await direct.run() }
    for store in stores { group.addTask { try await store.run() } }
    let queue = SemaphoreRedis(server: server, stores: stores, direct: direct)
    try await waitUntil("all stores are connected") {
      (clients + [direct]).allSatisfy(\.isConnected)
    }
    return try await body(queue)
  }
}

extension RedisSemaphoreStore.Configuration {
  /// A timeout that never expires: only the deadline of a call limits it.
  static var withoutTimeout: Self { commandTimeout(.seconds(3600)) }

  static func commandTimeout(_ timeout: Duration) -> Self {
    var configuration = Self()
    configuration.commandTimeout = timeout
    return configuration
  }

  static func prefix(_ prefix: String) -> Self {
    var configuration = withoutTimeout
    configuration.keyPrefix = prefix
    return configuration
  }
}

extension SemaphoreRedis {
  /// The server's clock in seconds.
  func serverTime() async throws -> Double {
    let parts = try await direct.command("TIME").array ?? []
    return Double(parts.first?.integer ?? 0) + Double(parts.last?.integer ?? 0) / 1e6
  }

  /// Ages all of a key's timestamps by this much.
  func age(_ key: NamespacedKey, by duration: Duration) async throws {
    let script = """
      local function shift(key, sign)
        local all = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
        for index = 1, #all, 2 do
          local score = tonumber(all[index + 1])
          score = score + (score < 0 and ARGV[1] or -ARGV[1])
          redis.call('ZADD', key, string.format('%.6f', score), all[index])
        end
      end
      shift(KEYS[1])
      shift(KEYS[2])
      """
    try await direct.command(
      "EVAL", script, "2", "heartbeat/\(key)", "reclaimed/\(key)", "\(duration / .seconds(1))")
  }

  func strings(_ name: String, _ arguments: String...) async throws -> [String] {
    let reply = try await direct.send(
      RESPCommand(name, arguments: arguments.map { .string($0) }), timeout: .seconds(120))
    return (reply.array ?? []).map { $0.string ?? "\($0)" }
  }

  /// Reads the free permits directly from Redis.
  func placeholders(_ key: NamespacedKey) async throws -> [String] {
    try await strings("LRANGE", "queue/\(key)", "0", "-1")
  }

  /// Reads the in-flight permits and their last heartbeats directly from Redis.
  func heartbeats(_ key: NamespacedKey) async throws -> [String: Double] {
    let reply = try await direct.command("ZRANGE", "heartbeat/\(key)", "0", "-1", "WITHSCORES")
    // Version 3 of the protocol nests the pairs.
    let flat = (reply.array ?? []).flatMap { $0.array ?? [$0] }
    var heartbeats: [String: Double] = [:]
    for index in stride(from: 0, to: flat.count, by: 2) {
      heartbeats[flat[index].string ?? ""] = flat[index + 1].seconds
    }
    return heartbeats
  }
}

extension RESPValue {
  /// A score, in whichever way the protocol's version writes it.
  var seconds: Double? {
    if case .double(let number) = self { return number }
    return string.flatMap(Double.init)
  }
}
