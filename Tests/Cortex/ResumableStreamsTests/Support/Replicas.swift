import LocalServers
import Logging
import NIOPosix
import Redis
import TestSupport
import Testing

@testable import ResumableStreams

/// A gateway replica with a Redis-backed store.
struct Replica: Sendable {
  let store: RedisEntryStore
  let client: RedisClient

  var streams: ResumableStreams { ResumableStreams(store: store) }

  init(
    of server: RedisServer, limits: BufferLimits = BufferLimits(),
    configuration: RedisEntryStore.Configuration = .generousTimeouts, logger: Logger = .silent
  ) {
    let connection = RedisConfiguration.fastReconnect(server)
    client = RedisClient(
      configuration: connection, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: .silent)
    store = RedisEntryStore(
      client: client, limits: limits, configuration: configuration,
      logger: logger)
  }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await client.run() }
      group.addTask { try await store.run() }
      try await group.waitForAll()
    }
  }

  /// Begins a stream and waits until it exists in Redis. Other replicas retry an unknown stream for
  /// only 500 ms.
  func begin(owner: String) async throws -> StreamWriter {
    let writer = streams.begin(owner: owner)
    let name = StreamCipher(try #require(EventID(writer.startID)).secret, owner: owner).name
    let keys = store.keys.all(name)
    try await waitUntil("the stream exists in Redis") {
      (try? await client.command("EXISTS", .string(keys[0]), .string(keys[1])).integer) ?? 0 > 0
    }
    return writer
  }

  /// Waits for a connection, because a new reader retries for only 2 s.
  func waitUntilConnected() async throws {
    try await waitUntil("Redis responds") { (try? await client.command("PING")) != nil }
  }

  /// Waits until Redis has confirmed every appended entry.
  func waitUntilStored() async throws {
    try await waitUntil("Redis has everything") { store.outbox.bytes == 0 }
  }
}

/// Runs `body` with replicas that share a new Redis server.
func withReplicas<Result: Sendable>(
  _ count: Int = 2, settings: RedisServer.Settings = RedisServer.Settings(),
  limits: BufferLimits = BufferLimits(),
  configuration: RedisEntryStore.Configuration = .generousTimeouts, logger: Logger = .silent,
  _ body: (RedisServer, [Replica]) async throws -> Result
) async throws -> Result {
  try await withRedisServers(count: 1, settings: settings) { servers in
    let replicas = (0..<count).map { _ in
      Replica(of: servers[0], limits: limits, configuration: configuration, logger: logger)
    }
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      for replica in replicas { group.addTask { try await replica.run() } }
      for replica in replicas { try await replica.waitUntilConnected() }
      return try await body(servers[0], replicas)
    }
  }
}

extension RedisConfiguration {
  /// A long connect timeout for busy machines, and short reconnect delays.
  static func fastReconnect(_ server: RedisServer) -> RedisConfiguration {
    var configuration = RedisConfiguration(
      address: RedisAddress(host: "127.0.0.1", port: server.port))
    configuration.connectTimeout = .seconds(60)
    configuration.reconnectDelays = .milliseconds(5) ... .milliseconds(50)
    return configuration
  }
}

extension RedisEntryStore.Configuration {
  /// Timeouts and a lease that are too long to fire.
  static var generousTimeouts: Self {
    var configuration = Self()
    configuration.commandTimeout = .seconds(60)
    configuration.flushTimeout = .seconds(60)
    configuration.lease = .seconds(3600)
    return configuration
  }

  static func lease(_ lease: Duration) -> Self {
    var configuration = generousTimeouts
    configuration.lease = lease
    return configuration
  }
}

extension RedisClient {
  /// Sends a command directly, bypassing the store.
  @discardableResult
  func command(_ name: String, _ arguments: RESPArgument...) async throws -> RESPValue {
    try await send(RESPCommand(name, arguments: arguments), timeout: .seconds(60))
  }

  /// Returns all keys on the server.
  func streamKeys() async throws -> [String] {
    try await command("KEYS", "*").array?.compactMap(\.string) ?? []
  }
}
