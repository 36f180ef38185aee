import Core
import TestSupport
import Testing

@testable import Accounting

@Suite struct RememberedTeamsTests {
  private let time = ManualTime()

  @Test(arguments: 0..<50 as Range<UInt64>)
  func theNewestTokenCountsOnEveryReplicaInAnyOrderOfUse(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    let records = OwnershipRecords(store: MemoryOwnershipStore())
    let replicas = (0..<2).map { _ in RememberedTeams(records: records, time: time) }
    var newest = 0
    for _ in 0..<10 {
      let issuedAt = Int.random(in: 1...20, using: &random)
      let user = SignedInUser(name: "ada", teams: ["b\(issuedAt)", "a"], issuedAt: issuedAt)
      await replicas.randomElement(using: &random)?.remember(user)
      newest = max(newest, issuedAt)
      time.advance(by: .seconds(5))
      for replica in replicas {
        #expect(try await replica.teams(of: "ada") == ["a", "b\(newest)"])
      }
      time.advance(by: .seconds(5))
    }
  }

  @Test(arguments: [nil, 7])
  func withoutDifferentTimesTheTokenThatWasUsedLastCounts(issuedAt: Int?) async throws {
    let memory = RememberedTeams(
      records: OwnershipRecords(store: MemoryOwnershipStore()), time: time)
    for teams in [["a"], ["b"], [], ["a"]] {
      await memory.remember(SignedInUser(name: "ada", teams: teams, issuedAt: issuedAt))
      time.advance(by: .seconds(5))
      #expect(try await memory.teams(of: "ada") == teams)
    }
  }
}
