import Coordination
import LocalServers
import TestSupport
import Testing

/// The lock store implementations that the conformance tests cover.
enum StoreKind: CaseIterable, CustomTestStringConvertible {
  case memory, oneServer, redis8, threeServers, etcd, kubernetes

  var testDescription: String { "\(self)" }

  /// Whether fencing tokens are counted for each key. In etcd and in Leases they are revisions of
  /// the whole store.
  var countsFencingTokens: Bool { self != .etcd && self != .kubernetes }
}

/// The Redis and etcd servers of ``StoreKind``, shared by the tests of a suite, which use different keys.
struct SharedServers: SuiteTrait, TestScoping {
  @TaskLocal static var three: Cluster?
  @TaskLocal static var one: Cluster?
  @TaskLocal static var redis8: Cluster?
  @TaskLocal static var etcd: EtcdLockStore?

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @Sendable @concurrent () async throws -> Void
  ) async throws {
    try await withCluster(3) { three in
      try await withCluster(1) { one in
        try await withCluster(1, settings: .redis8()) { redis8 in
          try await withEtcdStore(Soak.size(1, soaking: 3)) { _, etcd in
            try await Self.$three.withValue(three) {
              try await Self.$one.withValue(one) {
                try await Self.$etcd.withValue(etcd) {
                  try await Self.$redis8.withValue(redis8) { try await function() }
                }
              }
            }
          }
        }
      }
    }
  }
}

extension Trait where Self == SharedServers {
  static var sharedServers: SharedServers { SharedServers() }
}

/// A store of this kind. Needs ``SharedServers`` around it.
func store(_ kind: StoreKind) throws -> any LockStore {
  switch kind {
  case .memory: MemoryLockStore(time: time)
  case .oneServer: try #require(SharedServers.one).store
  case .threeServers: try #require(SharedServers.three).store
  case .etcd: try #require(SharedServers.etcd)
  case .kubernetes: try #require(SharedLeaseStores.locks)
  case .redis8: try #require(SharedServers.redis8).store
  }
}
