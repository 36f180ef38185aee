import LocalServers
import Logging
import NIOPosix
import Redis

/// A Redis server and clients, each with its own connection.
struct CircuitRedis: Sendable {
  let server: RedisServer
  let clients: [RedisClient]

  func send(_ command: RESPCommand) async throws -> RESPValue {
    try await clients[0].send(command, timeout: .seconds(60))
  }

  /// Returns the fields of a Redis hash.
  func hash(_ key: String) async throws -> [String: String] {
    let entries = try await send(RESPCommand("HGETALL", .string(key))).entries ?? []
    return Dictionary(
      entries.map { ($0.key.string ?? "", $0.value.string ?? "") }, uniquingKeysWith: { $1 })
  }
}

/// The oldest supported, the installed, and the latest Redis version.
enum RedisKind: String, CaseIterable {
  case oldest
  case installed
  case current

  var settings: RedisServer.Settings {
    switch self {
    case .oldest: .redis6()
    case .installed: .init()
    case .current: .redis8()
    }
  }
}

/// Runs `body` with a server and clients that are connected to it.
func withCircuitRedis<Result: Sendable>(
  _ kind: RedisKind = .installed, clients count: Int = 1,
  _ body: (CircuitRedis) async throws -> Result
) async throws -> Result {
  try await withRedisServers(count: 1, settings: kind.settings) { servers in
    var configuration = RedisConfiguration(
      address: RedisAddress(host: "127.0.0.1", port: servers[0].port))
    configuration.connectTimeout = .seconds(60)
    let clients = (0..<count).map { _ in
      RedisClient(
        configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
        logger: .silent)
    }
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      for client in clients { group.addTask { try await client.run() } }
      for client in clients {
        _ = try await client.send(RESPCommand("PING"), timeout: .seconds(60))
      }
      return try await body(CircuitRedis(server: servers[0], clients: clients))
    }
  }
}
