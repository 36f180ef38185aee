import Coordination
import Core
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite("Redlock: servers that may have lost a lock")
struct RestartTests {
  private static let key = NamespacedKey(namespace: "demo", key: "k")
  private static let hour = Duration.seconds(3600)
  private static var pausing: [RedlockStore.Configuration] {
    var configuration = RedlockStore.Configuration.withoutTimeout
    configuration.pausesAfterRestart = true
    return [configuration]
  }

  private func acquire(_ cluster: Cluster, _ key: NamespacedKey = key, ttl: Duration = hour)
    async throws
    -> LockAcquisition
  {
    try await cluster.store.acquire(key, as: .pod("b", uid: "b"), ttl: ttl, deadline: later)
  }

  @Test(arguments: [
    RedisServer.Settings(), .redis6(), .redis8(),
    .init(appendOnly: true, arguments: ["--appendfsync", "everysec"]),
    .init(appendOnly: true, arguments: ["--rename-command", "CONFIG", ""]),
  ])
  func aServerThatIsNotKnownToKeepItsDataGrantsNothingAtFirst(settings: RedisServer.Settings)
    async throws
  {
    try await withCluster(1, stores: Self.pausing, settings: settings) { cluster in
      let reason = try #require(try await acquire(cluster).owner?.pauseReason)
      #expect(reason.hasSuffix("until it has been up for 3600 s"))
      #expect(try await cluster.store.isFree(Self.key))
    }
  }

  @Test(arguments: [1, 3])
  func aServerThatKeepsItsDataGrantsAtOnce(count: Int) async throws {
    try await withCluster(count, stores: Self.pausing, settings: .init(appendOnly: true)) {
      cluster in
      let acquisition = try await acquire(cluster)
      #expect(acquisition.grant != nil)
    }
  }

  @Test func theNextHolderStartsOnlyAfterTheLostLockWouldHaveExpired() async throws {
    try await withCluster(1, stores: Self.pausing) { cluster in
      @Sendable func take() async throws -> LockGrant {
        while true {
          if let grant = (try? await acquire(cluster, ttl: .seconds(1)))?.grant { return grant }
          try await Task.sleep(for: .milliseconds(20))
        }
      }
      let first = try await withDeadline(.seconds(60), "the first grant") { try await take() }
      try await cluster.servers[0].restart()
      _ = try await withDeadline(.seconds(60), "the second grant") { try await take() }
      #expect(time.now >= first.validUntil)
    }
  }

  @Test func aClaimWaitsForThePodsExpirationAndNotForItsOwnLifetime() async throws {
    try await withCluster(1, stores: Self.pausing) { cluster in
      let terms = ClaimTerms(lifetime: .seconds(120), expiration: Self.hour)
      let claim = try await cluster.store.claim(Self.key, as: .pod("b"), terms, deadline: later)
      #expect(claim.owner?.pauseReason?.hasSuffix("3600 s") == true)
    }
  }

  @Test func theSettingsOfAnEarlierRunDoNotCount() async throws {
    try await withCluster(1, stores: Self.pausing) { cluster in
      try await cluster.direct[0].command("CONFIG", "SET", "appendonly", "yes")
      #expect(try await acquire(cluster).grant != nil)
      try await cluster.servers[0].restart()
      try await waitUntil("the store has connected again") {
        (try? await cluster.store.isFree(Self.key)) == true
      }
      #expect(try await acquire(cluster).owner?.pauseReason != nil)
    }
  }

  @Test(arguments: [true, false])
  func aServerThatHidesItsUptimeGrantsOnlyIfItKeepsItsData(isDurable: Bool) async throws {
    let settings = RedisServer.Settings(
      appendOnly: isDurable, arguments: ["--rename-command", "INFO", ""])
    try await withCluster(1, stores: Self.pausing, settings: settings) { cluster in
      let reason = try await acquire(cluster).owner?.pauseReason
      #expect(reason?.hasSuffix("allow INFO") == (isDurable ? nil : true))
      let findings = await cluster.store.findings(deadline: later)
      #expect(findings.contains { $0.kind == .unusable } == !isDurable)
    }
  }

  @Test func noticesAndTheElectionDoNotWait() async throws {
    try await withCluster(1, stores: Self.pausing) { cluster in
      #expect(
        try await acquire(cluster, NamespacedKey(namespace: "_reaper", key: "k")).grant != nil)
      let board = LockNoticeBoard(cluster.store)
      let notice = Notice(.stranded, key: Self.key, subject: "a")
      try await board.post(notice, deadline: later)
      #expect(try await board.isPosted(notice, deadline: later))
    }
  }
}
