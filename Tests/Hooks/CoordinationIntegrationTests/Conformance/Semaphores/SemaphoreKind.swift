import Core
import LocalServers
import Logging
import PodContract
import TestSupport
import Testing

@testable import Coordination

/// The semaphore store implementations that the conformance tests cover.
enum SemaphoreKind: CaseIterable, CustomTestStringConvertible {
  case memory, redis, redis6, redis8, kubernetes

  static let redisVersions: [Self] = [.redis, .redis6, .redis8]

  var testDescription: String { "\(self)" }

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

/// The Redis servers of ``SemaphoreKind``, shared by the tests of a suite, which use different keys.
struct SharedSemaphoreServers: SuiteTrait, TestScoping {
  /// Each has two stores: one with the default `staleAfter`, and one for ``SemaphoreSubject``.
  @TaskLocal static var queues: [SemaphoreKind: SemaphoreRedis] = [:]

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
          try await Self.$queues.withValue([.redis: redis, .redis6: redis6, .redis8: redis8]) {
            try await function()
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
  try subject(kind).store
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
  }
}
