import Coordination
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

@Suite struct SplitVoteTests {
  private let key = NamespacedKey(namespace: "team", key: "split")

  @Test func aSplitVoteIsRetriedUntilTheOtherVotesExpire() async throws {
    try await withCluster(3) { cluster in
      try await cluster.direct[0].command("SET", key.description, "x", "PX", "200")
      try await cluster.direct[1].command("SET", key.description, "y", "PX", "400")
      let grant = try await cluster.store.take(key)
      #expect(try await cluster.store.isHeld(key, by: grant.token))
    }
  }

  @Test func aVoteThatStaysSplitIsContention() async throws {
    // The second attempt would begin after the deadline.
    var configuration = RedlockStore.Configuration.withoutTimeout
    configuration.retryDelay = .seconds(3600)
    try await withCluster(3, stores: [configuration]) { cluster in
      try await cluster.direct[0].command("SET", key.description, "x")
      try await cluster.direct[1].command("SET", key.description, "y")
      let error = try await storeError {
        try await cluster.store.acquire(
          key, as: .pod("a"), ttl: .seconds(90), deadline: later)
      }
      #expect(error.kind == .contended)
      #expect(error.failures.isEmpty)
      try await waitUntil("the third server has nothing") {
        try await cluster.direct[2].command("EXISTS", key.description).integer == 0
      }
      // Without a quorum the lock is reported as free and cannot be extended.
      #expect(try await cluster.store.isFree(key))
      #expect(try await cluster.store.renew(key, .random(), as: .pod("a", uid: "u")).isNotHeld)
    }
  }

  /// The deadline cuts the second attempt short, so the error has to describe the first.
  @Test func aSplitVoteNamesTheServerThatIsDown() async throws {
    try await withCluster(3, clock: ManualTime(.skipping(atLeast: .seconds(3600)))) { cluster in
      try await cluster.direct[0].command("SET", key.description, "x")
      try await cluster.servers[1].kill()
      let error = try await storeError {
        try await cluster.store.acquire(
          key, as: .pod("a"), ttl: .seconds(90), deadline: later)
      }
      #expect(error.kind == .contended)
      #expect(error.failures.map(\.address) == [cluster.servers[1].address])
      #expect(error.description.contains("split"))
      #expect(error.description.contains(cluster.servers[1].address))
    }
  }

  @Test func oneStrayVoteDoesNotBlockTheLock() async throws {
    try await withCluster(3) { cluster in
      try await cluster.direct[1].command("SET", key.description, "stray")
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      let next = try await cluster.store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken)
      #expect(next.grant?.fencingToken == grant.fencingToken)
      // The other token is not replaced.
      #expect(try await cluster.direct[1].command("GET", key.description).string == "stray")
      #expect(
        try await cluster.store.release(key, token: grant.token, podUID: "u1", deadline: later))
    }
  }
}
