import LocalServers
import Logging
import NIOPosix
import Redis
import TestSupport
import Testing

@testable import ResumableStreams

/// One process with streams on Redis.
struct Replica: Sendable {
  let store: RedisEntryStore
  let client: RedisClient

  var streams: ResumableStreams { ResumableStreams(store: store) }

  init(
    of server: RedisServer, limits: BufferLimits = BufferLimits(),
    configuration: RedisEntryStore.Configuration = .patient, logger: Logger = .leaseExpired
  ) {
    let connection = RedisConfiguration.quick(server)
    client = RedisClient(
      configuration: connection, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: .leaseExpired)
    store = RedisEntryStore(
      client: client, connection: connection, limits: limits, configuration: configuration,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
  }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await client.run() }
      group.addTask { try await store.run() }
      try await group.waitForAll()
    }
  }

  /// Begins a stream and waits until Redis knows it. Other replicas look for it only for 500 ms.
  func begin(owner: String) async throws -> StreamWriter {
    let writer = streams.begin(owner: owner)
    let name = StreamCipher(try #require(EventID(writer.startID)).secret).name
    let keys = store.keys.both(name)
    try await waitUntil("Redis knows the stream") {
      (try? await client.command("EXISTS", .string(keys[0]), .string(keys[1])).integer) ?? 0 > 0
    }
    return writer
  }

  /// Waits for a connection. A new reader waits for one only for 2 s.
  func waitUntilConnected() async throws {
    try await waitUntil("Redis responds") { (try? await client.command("PING")) != nil }
  }

  /// Returns once Redis has all that was appended to all streams.
  func waitUntilStored() async throws {
    try await waitUntil("Redis has everything") { store.outbox.bytes == 0 }
  }
}

/// Runs `body` with replicas that share a server of their own.
func withReplicas<Result: Sendable>(
  _ count: Int = 2, settings: RedisServer.Settings = RedisServer.Settings(),
  limits: BufferLimits = BufferLimits(),
  configuration: RedisEntryStore.Configuration = .patient, logger: Logger = .leaseExpired,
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
  /// Patient with a busy machine, and quick to come back.
  static func quick(_ server: RedisServer) -> RedisConfiguration {
    var configuration = RedisConfiguration(
      address: RedisAddress(host: "127.0.0.1", port: server.port))
    configuration.connectTimeout = .seconds(60)
    configuration.reconnectDelays = .milliseconds(5) ... .milliseconds(50)
    return configuration
  }
}

extension RedisEntryStore.Configuration {
  /// Timeouts and a lease that are too long to fire.
  static var patient: Self {
    var configuration = Self()
    configuration.commandTimeout = .seconds(60)
    configuration.flushTimeout = .seconds(60)
    configuration.lease = .seconds(3600)
    return configuration
  }

  static func lease(_ lease: Duration) -> Self {
    var configuration = patient
    configuration.lease = lease
    return configuration
  }
}

extension RedisClient {
  /// Asks the server itself.
  @discardableResult
  func command(_ name: String, _ arguments: RESPArgument...) async throws -> RESPValue {
    try await send(RESPCommand(name, arguments: arguments), timeout: .seconds(60))
  }

  /// All keys of streams.
  func streamKeys() async throws -> [String] {
    try await command("KEYS", "*").array?.compactMap(\.string) ?? []
  }
}
