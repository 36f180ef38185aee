import Coordination
import Core
import EtcdClient
import LocalServers
import Logging
import NIOPosix
import TestSupport

extension EtcdServer.Settings {
  /// Settings for a cluster of `count` members. A lone member cannot lose an election, so it gets
  /// a short election timeout and starts sooner.
  static func members(_ count: Int) -> Self {
    count == 1 ? Self(heartbeatMilliseconds: 20) : Self()
  }
}

/// What happens to one member of a three-member cluster.
enum EtcdFault: CaseIterable {
  case leaderKilled, leaderPaused, followerPaused

  /// Returns the index of a member that has the role which this fault affects.
  func victim(among servers: [EtcdServer]) async throws -> Int {
    try await withEtcdClient(servers) { client in
      try await withThrowingTaskGroup(of: Void.self) { group in
        defer { group.cancelAll() }
        group.addTask { try await client.run() }
        return try await eventually("the cluster has a leader") {
          let statuses = await client.statuses(timeout: .seconds(60))
          let status = statuses.first { $0.hasLeader && $0.isLeader == (self != .followerPaused) }
          return servers.firstIndex { $0.port == status?.member.port }
        }
      }
    }
  }

  func begin(at server: EtcdServer) async throws {
    if self == .leaderKilled { try await server.kill() } else { try await server.pause() }
  }

  func end(at server: EtcdServer) async throws {
    if self == .leaderKilled { try await server.restart() } else { try server.resume() }
  }
}

/// Runs `body` with a cluster of etcd and a store on it.
func withEtcdStore<Result: Sendable>(
  _ count: Int, settings: EtcdServer.Settings? = nil, clock: any TimeSource = SystemTime(),
  configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: ([EtcdServer], EtcdLockStore) async throws -> Result
) async throws -> Result {
  try await withEtcdServers(count: count, settings: settings ?? .members(count)) { servers in
    try await withEtcdStore(on: servers, clock: clock, configure: configure) {
      try await body(servers, $0)
    }
  }
}

/// Runs `body` with another store on a cluster that runs already.
func withEtcdStore<Result: Sendable>(
  on servers: [EtcdServer], prefix: String = "", clock: any TimeSource = SystemTime(),
  configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: (EtcdLockStore) async throws -> Result
) async throws -> Result {
  try await withEtcdClient(servers, configure: configure) { client in
    let store = EtcdLockStore(client: client, keyPrefix: prefix, time: clock, logger: .silent)
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await store.run() }
      return try await body(store)
    }
  }
}

/// Runs `body` with a client of all servers. `body` has to run the client.
func withEtcdClient<Result: Sendable>(
  _ servers: [EtcdServer], configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: (EtcdClient) async throws -> Result
) async throws -> Result {
  var configuration = EtcdConfiguration(
    addresses: try servers.map { try EtcdAddress(parsing: $0.address) })
  configuration.attemptTimeout = .seconds(60)
  configuration.keepaliveInterval = .seconds(3600)
  configuration.reconnectDelays = .milliseconds(20) ... .milliseconds(100)
  configure(&configuration)
  let client = EtcdClient.withMetrics(
    configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
    logger: .silent)
  return try await body(client)
}
