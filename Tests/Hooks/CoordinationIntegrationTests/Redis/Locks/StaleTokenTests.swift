import Core
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

@testable import Coordination

/// A token that is left on a minority does not weaken the current holder's quorum.
@Suite(.serialized) struct StaleTokenTests {
  private let key = NamespacedKey(namespace: "team", key: "stale")
  private let clock = ManualTime(.running)

  private func renew(_ cluster: Cluster, _ grant: LockGrant) async throws -> LockGrant? {
    try await cluster.store.renew(
      key, .init(token: grant.token, fencingToken: grant.fencingToken),
      as: .pod("b", uid: "u2"), ttl: .seconds(300), deadline: clock.now + .seconds(60)
    ).grant
  }

  private func take(_ cluster: Cluster) async throws -> LockGrant {
    let acquisition = try await cluster.store.acquire(
      key, as: .pod("b", uid: "u2"), ttl: .seconds(300), deadline: clock.now + .seconds(60))
    return try #require(acquisition.grant)
  }

  private func advancePastAttempts() {
    clock.advance(by: RedlockStore.Configuration.withoutTimeout.maximumAttemptDuration)
  }

  @Test func aStaleLockFromBeforeARestartIsReplaced() async throws {
    try await withRedisServers(count: 3, settings: .init(appendOnly: true)) { servers in
      // The store stops with the holder, so the release never reaches the third server.
      let first = try await withStores(on: servers) { cluster in
        let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
        try await cluster.replicate(grant, key)
        try await servers[2].kill()
        #expect(
          try await cluster.store.release(key, token: grant.token, podUID: "u1", deadline: later))
        return grant
      }
      try await servers[2].restart()
      try await withStores(on: servers, clock: clock) { cluster in
        #expect(try await cluster.values(of: key)[2]?.hasPrefix(first.token.text) == true)
        let grant = try await take(cluster)
        #expect(grant.fencingToken > first.fencingToken)
        // It might be the vote of an attempt that is still being counted.
        #expect(try await renew(cluster, grant) != nil)
        #expect(try await cluster.values(of: key)[2]?.hasPrefix(first.token.text) == true)
        advancePastAttempts()
        #expect(try await renew(cluster, grant) != nil)
        let text = LockRecord(token: grant.token, holder: .pod("b", uid: "u2")).text
        #expect(try await cluster.values(of: key) == [text, text, text])
        #expect(try await cluster.counters(of: key)[2] >= Int64(grant.fencingToken))

        try await servers[1].kill()
        #expect(try await renew(cluster, grant)?.fencingToken == grant.fencingToken)
        let other = try await cluster.store.acquire(
          key, as: .pod("c"), ttl: .seconds(90), deadline: clock.now + .seconds(60))
        #expect(other.owner?.record.token == grant.token)
      }
    }
  }

  @Test func aRecentlySeenTokenIsNotReplaced() async throws {
    try await withRedisServers(count: 3) { servers in
      try await withStores(on: servers, clock: clock) { cluster in
        let redis = cluster.direct[2]
        try await redis.command("SET", key.description, "old")
        let grant = try await take(cluster)
        #expect(try await renew(cluster, grant) != nil)
        advancePastAttempts()
        for fresh in ["fresh", "fresher"] {
          try await redis.command("SET", key.description, fresh)
          #expect(try await renew(cluster, grant) != nil)
          #expect(try await redis.command("GET", key.description).string == fresh)
        }
        // A token that disappears and returns starts with a new age.
        try await redis.command("SET", key.description, "old")
        #expect(try await renew(cluster, grant) != nil)
        #expect(try await redis.command("GET", key.description).string == "old")
      }
    }
  }

  /// Its votes may have been replaced as stale by then.
  @Test func anAttemptThatTookTooLongIsNotGranted() async throws {
    try await withRedisServers(count: 3) { servers in
      try await withStores(on: servers, clock: clock) { cluster in
        for server in servers.dropFirst() { try await server.pause() }
        async let attempt = cluster.store.acquire(
          key, as: .pod("b", uid: "u2"), ttl: .seconds(3600), deadline: clock.now + .seconds(3600))
        try await waitUntil("the first server has voted") {
          try await cluster.direct[0].command("GET", key.description).string != nil
        }
        advancePastAttempts()
        for server in servers.dropFirst() { server.resume() }
        let result = try? await attempt
        #expect(result?.grant == nil)
        try await cluster.waitUntilNothingIsLeft(of: key)
      }
    }
  }

  @Test func aTokenIsStaleOnceItIsKnownForLongEnough() {
    var strays = StrayTokens()
    func observe(_ tokens: String..., at now: Duration) -> Set<String> {
      let replaceable = strays.observe(
        Set(tokens.map(Token.init)), of: key, start: now, now: now + .seconds(1),
        minimumAge: .seconds(5))
      return Set(replaceable.map(\.text))
    }
    #expect(observe("a", at: .seconds(0)) == [])
    // The age counts from 1 s, when the responses arrived.
    #expect(observe("a", "b", at: .seconds(5)) == [])
    #expect(observe("a", "b", at: .seconds(6)) == ["a"])
    #expect(observe("b", at: .seconds(11)) == ["b"])
    #expect(observe("a", at: .seconds(100)) == [])
    #expect(observe(at: .seconds(200)) == [])
    #expect(observe("a", at: .seconds(300)) == [])
  }
}
