import Coordination
import Core
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// With random clients and one random server fault at a time, grants never overlap and fencing
/// tokens increase.
@Suite struct RandomFaultTests {
  private static let key = RandomHolders.key

  @Test(arguments: [UInt64.random(in: 0 ... .max)])
  func grantsNeverOverlapAndFencingTokensAreUnique(seed: UInt64) async throws {
    let stores = Array(
      repeating: RedlockStore.Configuration.nodeTimeout(.milliseconds(250)), count: 6)
    try await withCluster(3, stores: stores, settings: .init(appendOnly: true)) { cluster in
      let holdLog = Observed(RandomHolders.HoldLog())
      let enough = Soak.size(6, soaking: 15)
      try await withThrowingTaskGroup(of: Void.self) { group in
        for (number, store) in cluster.stores.dropFirst().enumerated() {
          group.addTask {
            var random = SeededRandom(seed: seed &+ UInt64(number) &+ 1)
            while !Task.isCancelled {
              await RandomHolders.runRound(
                as: "pod-\(number)", on: [store], holdLog, using: &random)
            }
          }
        }
        var random = SeededRandom(seed: seed)
        // On a slow machine, continue until enough events have happened.
        for turn in 0..<100 where turn < enough || holdLog.current.intervals.count < enough {
          switch turn % 3 {
          case 0: try await Self.pause(cluster, using: &random)
          case 1: try await Self.restart(cluster, using: &random)
          default: try await Self.wipe(cluster, holdLog, using: &random)
          }
        }
        group.cancelAll()
      }
      #expect(holdLog.current.intervals.count >= enough)
      holdLog.current.expectNoOverlapAndIncreasingTokens()
    }
  }

  // MARK: Faults

  private static func pause(_ cluster: Cluster, using random: inout SeededRandom) async throws {
    let server = cluster.servers[Int.random(in: 0..<3, using: &random)]
    try await server.pause()
    try await Task.sleep(for: .milliseconds(Int.random(in: 1...700, using: &random)))
    server.resume()
  }

  private static func restart(_ cluster: Cluster, using random: inout SeededRandom) async throws {
    let server = cluster.servers[Int.random(in: 0..<3, using: &random)]
    try await server.kill()
    try await Task.sleep(for: .milliseconds(Int.random(in: 0...400, using: &random)))
    try await server.restart()
    try await cluster.waitUntilConnected()
  }

  /// Wipes one server while the other two hold the lock and its counter, which is the guaranteed
  /// case.
  private static func wipe(
    _ cluster: Cluster, _ holdLog: Observed<RandomHolders.HoldLog>, using random: inout SeededRandom
  ) async throws {
    let store = cluster.store
    let holder = Holder.pod("guardian", uid: "guardian")
    let node = Int.random(in: 0..<3, using: &random)
    try await cluster.waitUntilConnected()
    let grant = try await withDeadline(.seconds(120), "the guardian gets the lock") {
      while true {
        let acquisition = try? await store.acquire(
          key, as: holder, ttl: .seconds(60), deadline: time.now + .seconds(1))
        if let grant = acquisition?.grant { return grant }
        try await Task.sleep(for: .milliseconds(10))
      }
    }
    holdLog.update { $0.recordGrant(grant, "guardian") }
    @Sendable func isEverywhere() async throws -> Bool {
      // On a busy machine a server may be late, so retry.
      let next = try? await store.extend(
        key, .init(token: grant.token, fencingToken: grant.fencingToken), as: holder,
        ttl: .seconds(60), deadline: time.now + .seconds(2)
      ).grant
      if let next { holdLog.update { $0.extended(next) } }
      let values = try await cluster.values(of: key)
      let counters = try await cluster.counters(of: key)
      return next != nil && values.allSatisfy { $0?.hasPrefix(grant.token.text) == true }
        && counters.allSatisfy { $0 >= Int64(grant.fencingToken) }
    }
    try await waitUntil("all servers have the lock", isEverywhere)
    try await cluster.servers[node].restart(empty: true)
    try await cluster.waitUntilConnected()
    try await waitUntil("all servers have the lock again", isEverywhere)
    holdLog.update { $0.ended(grant.token) }
    try await waitUntil("the holder releases") {
      let answer = try? await store.release(
        key, token: grant.token, podUID: "guardian", deadline: later)
      return answer != nil
    }
  }
}
