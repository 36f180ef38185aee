import Core
import LocalServers
import Logging
import NIOPosix
import Redis
import Testing

/// The store implementations that must follow the same rules.
enum StoreKind: CaseIterable, CustomTestStringConvertible {
  case memory, redis7, redis6, redis8

  var testDescription: String { "\(self)" }

  /// Returns a store for one test. The suite needs the `SharedServers` trait.
  func fixture(_ name: String = #function) async throws -> StoreFixture {
    switch self {
    case .memory: StoreFixture()
    case .redis7: try await StoreFixture(redis: #require(SharedServers.redis7), name: name)
    case .redis6: try await StoreFixture(redis: #require(SharedServers.redis6), name: name)
    case .redis8: try await StoreFixture(redis: #require(SharedServers.redis8), name: name)
    }
  }
}

/// A server of each version, shared by the tests of a suite, which use different keys.
struct SharedServers: SuiteTrait, TestScoping {
  @TaskLocal static var redis7: RedisClient?
  @TaskLocal static var redis6: RedisClient?
  @TaskLocal static var redis8: RedisClient?

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @Sendable @concurrent () async throws -> Void
  ) async throws {
    try await withLocalProcesses { processes in
      let seven = try await RedisServer.start(name: "redis-7", in: processes)
      let six = try await RedisServer.start(.redis6(), name: "redis-6", in: processes)
      let eight = try await RedisServer.start(.redis8(), name: "redis-8", in: processes)
      try await withClients([seven, six, eight]) { clients in
        try await Self.$redis7.withValue(clients[0]) {
          try await Self.$redis6.withValue(clients[1]) {
            try await Self.$redis8.withValue(clients[2]) { try await function() }
          }
        }
      }
    }
  }
}

extension Trait where Self == SharedServers {
  static var sharedServers: SharedServers { SharedServers() }
}

/// Runs `body` with a client of each server, on an event loop of its own.
func withClients<Result: Sendable>(
  _ servers: [RedisServer], unresponsiveTimeout: Duration? = nil,
  _ body: ([RedisClient]) async throws -> Result
) async throws -> Result {
  let clients = servers.map { server in
    var configuration = RedisConfiguration(
      address: RedisAddress(host: "127.0.0.1", port: server.port))
    configuration.connectTimeout = .seconds(60)
    configuration.reconnectDelays = .milliseconds(5) ... .milliseconds(50)
    configuration.unresponsiveTimeout = unresponsiveTimeout
    return RedisClient(
      configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: .silent)
  }
  return try await withThrowingTaskGroup(of: Void.self) { group in
    defer { group.cancelAll() }
    for client in clients { group.addTask { try await client.run() } }
    return try await body(clients)
  }
}

extension RedisClient {
  var lanes: PerEventLoop<RedisClient> {
    PerEventLoop([(MultiThreadedEventLoopGroup.singleton.any(), self)])
  }

  /// Sends a raw command.
  @discardableResult
  func command(_ name: String, _ arguments: String...) async throws -> RESPValue {
    try await send(
      RESPCommand(name, arguments: arguments.map { .string($0) }), timeout: .seconds(60))
  }

  /// Waits until the server replies to `PING`.
  func waitUntilReady() async throws {
    try await withDeadline(.seconds(60), "commands are answered") {
      while (try? await self.command("PING")) == nil { try await Task.sleep(for: .milliseconds(5)) }
    }
  }

  /// Returns the keys with a prefix, sorted.
  func keys(_ prefix: String) async throws -> [String] {
    try await command("KEYS", "\(prefix)*").array?.compactMap(\.string).sorted() ?? []
  }
}

extension Logger {
  static var silent: Logger { Logger(label: "test") { _ in SwiftLogNoOpLogHandler() } }
}
