import Coordination
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// Fencing tokens grow from holder to holder, whatever the counters of the servers are.
@Suite struct FencingTests {
  private let key = NamespacedKey(namespace: "team", key: "fenced")

  @Test func tokensGrowOverServersWithDifferingCounters() async throws {
    try await withCluster(3, stores: [.withoutTimeout, .withoutTimeout, .withoutTimeout]) {
      cluster in
      var random = SeededRandom(seed: 7)
      var last: UInt64 = 0
      for round in 0..<Soak.size(20, soaking: 60) {
        // Failed attempts leave the counters uneven.
        let node = Int.random(in: 0..<3, using: &random)
        let step = String(Int.random(in: 0...20, using: &random))
        try await cluster.direct[node].command("INCRBY", "_fence/\(key)", step)
        let store = cluster.stores[round % 3]
        let grant = try await store.take(key, as: .pod("a", uid: "u1"))
        #expect(grant.fencingToken > last)
        // A quorum has reached the token before the holder receives it.
        let counters = try await cluster.counters(of: key)
        #expect(counters.count(where: { $0 >= Int64(grant.fencingToken) }) >= 2, "\(counters)")
        last = grant.fencingToken
        if Bool.random(using: &random) {
          let next = try await store.renew(key, grant.token, as: .pod("a", uid: "u1"))
          let found = try #require(next.grant?.fencingToken)
          #expect(found >= last)
          last = found
        }
        _ = try await store.release(key, token: grant.token, podUID: "u1", deadline: later)
        try await cluster.waitUntilNothingIsLeft(of: key)
      }
    }
  }

  @Test func anExtensionRaisesServersThatAreBehind() async throws {
    try await withCluster(3) { cluster in
      for (node, counter) in ["3", "30", "7"].enumerated() {
        try await cluster.direct[node].command("SET", "_fence/\(key)", counter)
      }
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      try await cluster.replicate(grant, key)
      try await cluster.direct[2].command("SET", "_fence/\(key)", "1")
      let next = try await cluster.store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken)
      #expect(next.grant?.fencingToken == grant.fencingToken)
      let token = Int64(grant.fencingToken)
      #expect(try await cluster.counters(of: key).allSatisfy { $0 >= token })
    }
  }

  @Test func aLateGrantWithAGreaterCounterNeverLowersAToken() async throws {
    try await withCluster(3) { cluster in
      let late = try await lateGrant(cluster)
      let token = late.fencingToken
      let counter = UInt64(try await cluster.counters(of: key)[2])
      #expect(counter > token)
      // A holder that knows its fencing token keeps it. Otherwise it gets the greatest counter.
      let kept = try await cluster.store.renew(
        key, late.token, as: .pod("a", uid: "u1"), knowing: token)
      #expect(kept.grant?.fencingToken == token)
      let found = try await cluster.store.renew(key, late.token, as: .pod("a", uid: "u1"))
      #expect(found.grant?.fencingToken == counter)
      _ = try await cluster.store.release(
        key, token: late.token, podUID: "u1", deadline: later)
      try await cluster.servers[2].kill()
      #expect(try await cluster.store.take(key).fencingToken > counter)
    }
  }

  /// A lock that two servers granted before the third, whose counter is ahead, ran the command.
  private func lateGrant(_ cluster: Cluster) async throws -> LockGrant {
    while true {
      try await cluster.direct[2].command("SET", "_fence/\(key)", "1000")
      try await cluster.servers[2].pause()
      let claim = try await cluster.store.take(key)
      #expect(claim.fencingToken < 1000)
      cluster.servers[2].resume()
      #expect(await cluster.store.reachesAllServers())
      // The command may have been dropped before it was sent, as it was not needed any more.
      if try await cluster.values(of: key)[2] != nil { return claim }
      _ = try await cluster.store.release(
        key, token: claim.token, podUID: nil, deadline: later)
    }
  }

  @Test func anEmptyRestartDoesNotLowerTheFencingToken() async throws {
    try await withCluster(3) { cluster in
      var last: UInt64 = 0
      for round in 0..<Soak.size(3, soaking: 6) {
        let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
        #expect(grant.fencingToken > last)
        last = grant.fencingToken
        @Sendable func renew() async throws -> LockGrant? {
          try await cluster.store.renew(
            key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken
          ).grant
        }
        try await cluster.replicate(grant, key)
        #expect(try await renew() != nil)
        try await cluster.servers[round % 3].restart(empty: true)
        #expect(try await cluster.direct[round % 3].exists(key) == false)
        try await waitUntil("the lock is back on every server") {
          #expect(try await renew()?.fencingToken == grant.fencingToken)
          return try await cluster.values(of: key).allSatisfy { $0 != nil }
        }
        #expect(try await cluster.counters(of: key).allSatisfy { $0 == Int64(last) })
        #expect(
          try await cluster.store.release(
            key, token: grant.token, podUID: "u1", deadline: later))
        // The next quorum may be any two of the three.
        try await cluster.servers[(round + 1) % 3].pause()
        let next = try await cluster.store.take(key, as: .pod("b", uid: "u2"))
        #expect(next.fencingToken > last)
        last = next.fencingToken
        cluster.servers[(round + 1) % 3].resume()
        try await cluster.replicate(next, key, of: .pod("b", uid: "u2"))
        _ = try await cluster.store.release(
          key, token: next.token, podUID: "u2", deadline: later)
        try await cluster.waitUntilNothingIsLeft(of: key)
      }
    }
  }
}

extension RedisClient {
  /// Waits until the server responds, because it may have just started.
  func exists(_ key: NamespacedKey) async throws -> Bool {
    try await waitUntil("the server responds") { (try? await self.command("PING")) != nil }
    return try await command("EXISTS", key.description).integer == 1
  }
}
