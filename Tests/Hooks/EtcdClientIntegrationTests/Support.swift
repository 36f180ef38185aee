import EtcdClient
import LocalServers
import Logging
import NIOPosix
import Testing

#if canImport(Darwin)
  import Darwin
#else
  import Glibc
#endif

/// The versions of etcd that the tests run against.
enum EtcdVersion: CaseIterable, CustomTestStringConvertible {
  /// Debian's.
  case v3_4
  /// `etcd-3.5` of `scripts/setup/tools`.
  case v3_5

  var testDescription: String { "\(self)" }

  func settings(members: Int = 1) -> EtcdServer.Settings {
    var settings = EtcdServer.Settings(arguments: ["--bcrypt-cost", "4"])
    // A lone member cannot lose an election, and starts sooner with a short election timeout.
    if members == 1 { settings.heartbeatMilliseconds = 20 }
    if self == .v3_5 { settings.executable = "etcd-3.5" }
    return settings
  }
}

/// A timeout that only a hang reaches.
let testTimeout = Duration.seconds(60)

/// Runs `body` with a client of all servers until `body` returns.
@discardableResult
func withClient<Result: Sendable>(
  _ servers: [EtcdServer], configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: (EtcdClient) async throws -> Result
) async throws -> Result {
  var configuration = EtcdConfiguration(
    addresses: try servers.map { try EtcdAddress(parsing: $0.address) })
  configuration.preferredMember = 0
  configuration.attemptTimeout = testTimeout
  configuration.keepaliveInterval = .seconds(3600)
  configuration.reconnectDelays = .milliseconds(20) ... .milliseconds(100)
  configure(&configuration)
  let client = EtcdClient(
    configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
    logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { try await client.run() }
    defer { group.cancelAll() }
    return try await body(client)
  }
}

/// Runs `body` with a cluster and a client of it.
@discardableResult
func withCluster<Result: Sendable>(
  _ count: Int, _ version: EtcdVersion = .v3_4,
  configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: ([EtcdServer], EtcdClient) async throws -> Result
) async throws -> Result {
  try await withEtcdServers(count: count, settings: version.settings(members: count)) { servers in
    try await withClient(servers, configure: configure) { try await body(servers, $0) }
  }
}

extension EtcdClient {
  @discardableResult
  func put(
    _ key: String, _ value: String, lease: EtcdLease? = nil
  ) async throws(EtcdError) -> EtcdTransactionResult {
    try await transaction(
      EtcdTransaction(then: [.put(key, value, lease: lease)]),
      timeout: testTimeout)
  }

  func value(_ key: String) async throws(EtcdError) -> String? {
    try await get(key, timeout: testTimeout)?.valueText
  }
}

extension EtcdKeyValue {
  /// Nil if it is not UTF-8.
  var keyText: String? { String(validating: key, as: UTF8.self) }
}
