import Core
import LocalServers
import PodContract
import TestSupport
import Testing

@testable import Coordination

/// A lock whose grant response was lost and whose release is still in flight.
@Suite struct AbandonedTokenTests {
  private let key = NamespacedKey(namespace: "team", key: "abandoned")

  /// A release that the network delays by a minute must not free a lock that is in use.
  @Test(arguments: [1, 3])
  func anAbandonedTokenIsReleasedAgainAndNotAdopted(servers: Int) async throws {
    let clock = ManualTime(.running)
    let key = key
    let holder = Holder.pod("a", uid: "u1")
    try await withRedisServers(count: servers) { servers in
      try await withStores(on: servers, clock: clock) { cluster in
        let store = cluster.store
        func take() async throws -> LockGrant? {
          try await store.acquire(
            key, as: holder, ttl: .seconds(300), deadline: clock.now + .seconds(60)
          ).grant
        }
        let lost = try #require(try await take())
        store.abandonedTokens.add(lost.token, now: clock.now)
        clock.advance(by: .seconds(60))
        let result = try await store.extend(
          key, .init(token: lost.token), as: holder, ttl: .seconds(300),
          deadline: clock.now + .seconds(60))
        #expect(result.isNotHeld)
        try await cluster.waitUntilNothingIsLeft(of: key)
        let next = try #require(try await take())
        #expect(next.token != lost.token && next.fencingToken > lost.fencingToken)
      }
    }
  }
}
