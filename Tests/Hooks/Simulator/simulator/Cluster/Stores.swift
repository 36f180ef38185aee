@testable import Coordination
@testable import EtcdClient
import NIOEmbedded

/// The servers of a scenario's store, and the real clients through which a process uses them. This
/// takes the place of `StoreFactory`.
// Confined to the scheduler's thread.
final class Stores: @unchecked Sendable {
  /// Only identifies a process's connections. Nothing runs on it.
  private static let eventLoop = EmbeddedEventLoop()

  let hosts: [Host]
  let redis: [RedisServer]
  let etcd: EtcdServers?
  private let scenario: Scenario
  private let api: APIServer
  private let world: World
  private var leaseConfiguration = LeaseStoreConfiguration(namespace: Webhooks.namespace)

  init(_ scenario: Scenario, api: APIServer, in world: World) {
    self.scenario = scenario
    self.api = api
    self.world = world
    let store = scenario.kind.store
    redis = (0..<(store == .redis ? scenario.redisServers : 0)).map {
      RedisServer(
        "redis-\($0)", lockKey: scenario.kind.hook == .lock ? "\(scenario.key)" : nil, in: world)
    }
    etcd = store == .etcd ? EtcdServers(in: world) : nil
    hosts = store == .leases ? [api.host] : etcd?.members ?? redis.map(\.host)
    // The short timeout lets the clean-up race with everything else.
    leaseConfiguration.idleTimeout = .seconds(oneOf(600, 3))
  }

  func makeLockStore(for process: SimulatedProcess) -> any LockStore {
    let logger = process.logger
    if let etcd {
      return EtcdLockStore(client: client(of: etcd, for: process), time: process, logger: logger)
    }
    if redis.isEmpty {
      return LeaseLockStore(
        client: api.makeClient(for: process), configuration: leaseConfiguration, time: process,
        logger: logger)
    }
    let clients = redis.map { connection(to: $0, for: process) }
    return RedlockStore(clients: [(Self.eventLoop, clients)], time: process, logger: logger)
  }

  func makePermitStore(for process: SimulatedProcess) -> any SemaphoreStore {
    let logger = process.logger
    guard let server = redis.first else {
      return LeaseSemaphoreStore(
        client: api.makeClient(for: process), configuration: leaseConfiguration,
        staleAfter: scenario.lifetime, time: process, logger: logger)
    }
    var configuration = RedisSemaphoreStore.Configuration()
    configuration.staleAfter = scenario.lifetime
    return RedisSemaphoreStore(
      clients: [(Self.eventLoop, connection(to: server, for: process))],
      configuration: configuration, time: process, logger: logger)
  }

  private func connection(
    to server: RedisServer, for process: SimulatedProcess
  ) -> SimulatedRedisConnection {
    SimulatedRedisConnection(
      from: process, to: server, followsFailovers: scenario.kind.hook == .semaphore, in: world)
  }

  private func client(of servers: EtcdServers, for process: SimulatedProcess) -> EtcdClient {
    let addresses = servers.members.indices.map { EtcdAddress(host: "etcd", port: $0) }
    return EtcdClient(
      EtcdConfiguration(addresses: addresses), eventLoopGroup: Self.eventLoop, time: process,
      logger: process.logger
    ) { address, _ in
      SimulatedEtcdConnection(
        client: process, member: servers.members[address.port], servers: servers,
        network: world.network)
    }
  }
}
