import Coordination
import Core
import LocalServers
import Logging
import NIOCore
import NIOPosix
import PodContract
import Redis
import TestSupport

/// Redis servers, lock stores on them, and a client for inspecting each server directly.
struct Cluster: Sendable {
  let servers: [RedisServer]
  let stores: [RedlockStore]
  let direct: [RedisClient]

  var store: RedlockStore { stores[0] }
}

/// Runs `body` once all stores are connected to all servers.
///
/// - Parameter stores: one store for each configuration, each with connections of its own. Every
///   store names the servers in another order.
func withCluster<Result: Sendable>(
  _ count: Int, stores: [RedlockStore.Configuration] = [.withoutTimeout],
  settings: RedisServer.Settings = RedisServer.Settings(), clock: any TimeSource = SystemTime(),
  _ body: (Cluster) async throws -> Result
) async throws -> Result {
  try await withRedisServers(count: count, settings: settings) { servers in
    try await withStores(on: servers, stores, clock: clock) { try await body($0) }
  }
}

/// Like ``withCluster(_:stores:settings:clock:_:)``, on servers that run already.
func withStores<Result: Sendable>(
  on servers: [RedisServer], _ configurations: [RedlockStore.Configuration] = [.withoutTimeout],
  clock: any TimeSource = SystemTime(), _ body: (Cluster) async throws -> Result
) async throws -> Result {
  let direct = servers.map(client)
  let sets = configurations.indices.map { turn in
    servers.indices.map { client(of: servers[($0 + turn) % servers.count]) }
  }
  let stores = zip(sets, configurations).map {
    RedlockStore(clients: [eventLoopClients($0)], configuration: $1, time: clock, logger: .silent)
  }
  return try await withThrowingTaskGroup(of: Void.self) { group in
    defer { group.cancelAll() }
    for client in direct { group.addTask { try await client.run() } }
    for store in stores { group.addTask { try await store.run() } }
    try await waitUntil("all stores are connected to all servers") {
      (sets.flatMap(\.self) + direct).allSatisfy(\.isConnected)
    }
    for client in direct { try await client.loadScripts() }
    return try await body(Cluster(servers: servers, stores: stores, direct: direct))
  }
}

/// All connections on one event loop.
func eventLoopClients(_ clients: [RedisClient]) -> (any EventLoop, [RedisClient]) {
  (MultiThreadedEventLoopGroup.singleton.any(), clients)
}

/// A client that reconnects quickly and never closes a connection by itself.
func client(of server: RedisServer) -> RedisClient {
  var configuration = RedisConfiguration(
    address: RedisAddress(host: "127.0.0.1", port: server.port))
  configuration.connectTimeout = .seconds(60)
  configuration.stallTimeout = .seconds(3600)
  configuration.reconnectDelays = .milliseconds(5) ... .milliseconds(50)
  return RedisClient(
    configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
    logger: .silent)
}

extension RedisClient {
  var isConnected: Bool { if case .connected = status { true } else { false } }

  /// Sends a command directly to the server.
  @discardableResult
  func command(_ name: String, _ arguments: String...) async throws -> RESPValue {
    try await send(
      RESPCommand(name, arguments: arguments.map { .string($0) }), timeout: .seconds(120))
  }
}

extension RedlockStore.Configuration {
  /// A timeout that never expires: only the deadline of a call limits it.
  static var withoutTimeout: Self { nodeTimeout(.seconds(3600)) }

  static func nodeTimeout(_ timeout: Duration) -> Self {
    var configuration = Self()
    configuration.nodeTimeout = timeout
    configuration.maximumAttemptDuration = .seconds(120)
    // Most tests need a lock from a server that has just started, and keeps nothing.
    configuration.pausesAfterRestart = false
    return configuration
  }

  static func prefix(_ prefix: String) -> Self {
    var configuration = withoutTimeout
    configuration.keyPrefix = prefix
    return configuration
  }
}

extension Cluster {
  /// Each server's value for the lock's key.
  func values(of key: NamespacedKey) async throws -> [String?] {
    var values: [String?] = []
    for client in direct { values.append(try await client.command("GET", key.description).string) }
    return values
  }

  /// Each server's fencing counter.
  func counters(of key: NamespacedKey) async throws -> [Int64] {
    var counters: [Int64] = []
    for client in direct {
      counters.append(try await client.command("GET", "_fence/\(key)").integer ?? 0)
    }
    return counters
  }

  /// Copies a lock from a quorum to every server, as its holder's first renewal would.
  func replicate(
    _ grant: LockGrant, _ key: NamespacedKey, of holder: Holder = .pod("a", uid: "u1")
  ) async throws {
    let store = store
    try await waitUntil("every server has \(key)") {
      let next = try await store.renew(
        key, grant.token, as: holder, knowing: grant.fencingToken)
      let values = try await self.values(of: key)
      return next.grant != nil
        && values.allSatisfy { $0?.hasPrefix(grant.token.text) == true }
    }
  }

  /// Returns once no server has the lock.
  func waitUntilNothingIsLeft(of key: NamespacedKey) async throws {
    try await waitUntil("nothing is left of \(key) on any server") {
      let values = try? await self.values(of: key)
      return values?.allSatisfy { $0 == nil } == true
    }
  }
}
