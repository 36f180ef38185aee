import Core
import EtcdClient
import LocalServers
import Logging
import PodContract
import TestSupport
import Testing

@testable import Coordination

/// The semaphore store implementations that the conformance tests cover.
enum SemaphoreKind: CaseIterable, CustomTestStringConvertible {
  case memory, redis, redis6, redis8, etcd, kubernetes

  static let redisVersions: [Self] = [.redis, .redis6, .redis8]

  var testDescription: String { "\(self)" }

  /// Whether holders are reclaimed by the expiry of etcd leases and not by reconciliation. Such a store never
  /// has stale holders.
  var usesEtcdLeases: Bool { self == .etcd }

  /// The server settings for one of the ``redisVersions``.
  var redisSettings: RedisServer.Settings {
    self == .redis6 ? .redis6() : self == .redis8 ? .redis8() : RedisServer.Settings()
  }
}

/// A store in which a test can let time pass.
struct SemaphoreSubject: Sendable {
  /// So long that the real duration of a test does not matter.
  static let staleAfter = Duration.seconds(3600)

  let store: any SemaphoreStore
  /// Ages all of a key's timestamps by this much.
  let advanceTime: @Sendable (Duration, NamespacedKey) async throws -> Void
}

/// The Redis and etcd servers of ``SemaphoreKind``, shared by the tests of a suite, which use different keys.
struct SharedSemaphoreServers: SuiteTrait, TestScoping {
  /// Each has two stores: one with the default `staleAfter`, and one for ``SemaphoreSubject``.
  @TaskLocal static var queues: [SemaphoreKind: SemaphoreRedis] = [:]
  @TaskLocal static var etcd: EtcdSemaphoreStore?

  static var redis: SemaphoreRedis? { queues[.redis] }

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @Sendable @concurrent () async throws -> Void
  ) async throws {
    var slow = RedisSemaphoreStore.Configuration.withoutTimeout
    slow.staleAfter = SemaphoreSubject.staleAfter
    let stores = [.withoutTimeout, slow]
    try await withSemaphoreRedis(stores: stores) { redis in
      try await withSemaphoreRedis(stores: stores, settings: .redis6()) { redis6 in
        try await withSemaphoreRedis(stores: stores, settings: .redis8()) { redis8 in
          try await withEtcdSemaphores(Soak.size(1, soaking: 3)) { _, etcd in
            try await Self.$queues.withValue([.redis: redis, .redis6: redis6, .redis8: redis8]) {
              try await Self.$etcd.withValue(etcd[0]) { try await function() }
            }
          }
        }
      }
    }
  }
}

extension Trait where Self == SharedSemaphoreServers {
  static var sharedSemaphoreServers: SharedSemaphoreServers { SharedSemaphoreServers() }
}

/// A store of this kind in which no time passes. Needs ``SharedSemaphoreServers`` around it.
func store(_ kind: SemaphoreKind) throws -> any SemaphoreStore {
  if kind == .etcd { return try #require(SharedSemaphoreServers.etcd) }
  return try subject(kind).store
}

/// A store of this kind in which time can pass. Needs ``SharedSemaphoreServers`` around it.
func subject(_ kind: SemaphoreKind) throws -> SemaphoreSubject {
  switch kind {
  case .memory:
    let clock = ManualTime(.running)
    let store = MemorySemaphoreStore(staleAfter: SemaphoreSubject.staleAfter, time: clock)
    return SemaphoreSubject(store: store) { duration, _ in clock.advance(by: duration) }
  case .redis, .redis6, .redis8:
    let queue = try #require(SharedSemaphoreServers.queues[kind])
    return SemaphoreSubject(store: queue.stores[1]) { try await queue.age($1, by: $0) }
  case .kubernetes: return try #require(SharedLeaseStores.permits)
  case .etcd: return etcdSubject(client: try #require(SharedSemaphoreServers.etcd).etcd.client)
  }
}

/// A store on etcd whose clock the test advances.
///
/// etcd's own clock cannot be set, so passing time revokes the leases that would have expired.
/// `EtcdSemaphoreLeaseTests` waits for a real expiry. The store does not run its background releases.
private func etcdSubject(client: EtcdClient) -> SemaphoreSubject {
  let clock = ManualTime(.running)
  // Starts in the past, so that deadlines on the machine's clock stay in the future.
  clock.advance(by: .seconds(-86_400))
  let store = EtcdSemaphoreStore(
    client: client, staleAfter: SemaphoreSubject.staleAfter, time: clock, logger: .silent)
  let firstSeen = Observed<[EtcdLease: Duration]>([:])
  return SemaphoreSubject(store: store) { duration, key in
    let before = clock.now
    clock.advance(by: duration)
    try await store.expirePermits(of: key) { name, lease in
      if let held = store.held[name] { return held.lease.validUntil <= clock.now }
      // The lease of a claim is never renewed.
      let start = firstSeen.current[lease] ?? before
      firstSeen.update { $0[lease] = start }
      let ttl = try await client.timeToLive(of: lease, timeout: .seconds(60)).grantedTTL
      return start + ttl <= clock.now
    }
  }
}
