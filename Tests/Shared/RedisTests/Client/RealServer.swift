import LocalServers
import Logging
import NIOCore
import NIOPosix
import Redis
import TestSupport

/// Runs `body` with a client that is connected, or trying to be, until `body` returns.
func withClient<Result: Sendable>(
  _ configuration: RedisConfiguration,
  _ body: (RedisClient) async throws -> Result
) async throws -> Result {
  let client = RedisClient(
    configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
    logger: .unresponsive)
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { try await client.run() }
    defer { group.cancelAll() }
    return try await body(client)
  }
}

extension Logger {
  static var unresponsive: Logger { Logger(label: "test") { _ in SwiftLogNoOpLogHandler() } }
}

/// Runs `body` with a server and a client of it.
func withServer<Result: Sendable>(
  _ settings: RedisServer.Settings = RedisServer.Settings(),
  configure: (inout RedisConfiguration) -> Void = { _ in },
  _ body: (RedisServer, RedisClient) async throws -> Result
) async throws -> Result {
  try await withRedisServers(count: 1, settings: settings) { servers in
    var configuration = RedisConfiguration.patient(servers[0])
    configure(&configuration)
    return try await withClient(configuration) { try await body(servers[0], $0) }
  }
}

extension RedisConfiguration {
  /// A configuration whose timeouts are too long to fire.
  static func patient(_ server: RedisServer) -> RedisConfiguration {
    var configuration = RedisConfiguration(
      address: RedisAddress(host: "127.0.0.1", port: server.port))
    configuration.connectTimeout = .seconds(120)
    configuration.stallTimeout = .seconds(3600)
    return configuration
  }
}

extension RedisClient {
  /// More time than any reply should need.
  func send(_ command: RESPCommand) async throws(RedisError) -> RESPValue {
    try await send(command, timeout: .seconds(120))
  }

  /// Returns once commands are answered.
  func waitUntilAnswered() async throws {
    try await waitUntil("commands are answered") {
      (try? await self.send(RESPCommand("PING"))) != nil
    }
  }

  /// Returns once the latest attempt to connect has failed with a description that ends in `reason`.
  func waitUntilFailing(with reason: String) async throws {
    try await waitUntil("an attempt to connect fails with: \(reason)") {
      guard case .failing(let error) = self.status else { return false }
      return error.description.hasSuffix(reason)
    }
  }
}
