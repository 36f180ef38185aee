import EtcdClient
import LocalServers
import PodContract
import Testing

@testable import Coordination

/// Runs `body` with a cluster of etcd and stores of permits on it, each with a client of its own.
func withEtcdSemaphores<Result: Sendable>(
  _ members: Int, stores: Int = 1, staleAfter: Duration = .seconds(600),
  settings: EtcdServer.Settings? = nil,
  configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: ([EtcdServer], [EtcdSemaphoreStore]) async throws -> Result
) async throws -> Result {
  try await withEtcdServers(count: members, settings: settings ?? .members(members)) { servers in
    try await withEtcdSemaphores(
      on: servers, stores: stores, staleAfter: staleAfter, configure: configure
    ) { try await body(servers, $0) }
  }
}

/// Runs `body` with stores of permits on a cluster that runs already.
func withEtcdSemaphores<Result: Sendable>(
  on servers: [EtcdServer], stores count: Int = 1, prefix: String = "",
  staleAfter: Duration = .seconds(600), configure: (inout EtcdConfiguration) -> Void = { _ in },
  _ body: ([EtcdSemaphoreStore]) async throws -> Result
) async throws -> Result {
  var stores: [EtcdSemaphoreStore] = []
  for _ in 0..<count {
    let store = try await withEtcdClient(servers, configure: configure) { client in
      EtcdSemaphoreStore(client: client, keyPrefix: prefix, staleAfter: staleAfter, logger: .silent)
    }
    stores.append(store)
  }
  return try await withThrowingTaskGroup(of: Void.self) { group in
    defer { group.cancelAll() }
    for store in stores { group.addTask { try await store.run() } }
    return try await body(stores)
  }
}

extension EtcdSemaphoreStore {
  /// Revokes the leases of permits in flight, as etcd does when they expire.
  ///
  /// - Parameter isExpired: Selects permits by their name in etcd and their lease.
  func expirePermits(
    of key: NamespacedKey,
    where isExpired: (String, EtcdLease) async throws -> Bool = { _, _ in true }
  ) async throws {
    let range = EtcdRange(.prefix(keys(of: key).inFlight))
    for entry in try await etcd.client.range(range, timeout: .seconds(60)).keyValues {
      guard let name = entry.keyText, let lease = entry.lease, try await isExpired(name, lease)
      else { continue }
      try await etcd.client.revoke(lease, timeout: .seconds(60))
    }
  }
}

extension EtcdServer {
  /// Returns all keys with the prefix.
  func names(_ prefix: String) async throws -> [String] {
    try await etcdctl("get", "--prefix", "--keys-only", prefix).filter { !$0.isEmpty }
  }

  func leases() async throws -> [String] {
    // The first line is the count.
    Array(try await etcdctl("lease", "list").dropFirst())
  }
}
