import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct MissingPodsRuleTests {
  private static let full = KeyRecord(held: ["holder"])
  private static let free = KeyRecord(held: [])

  private func makeRunner(
    _ record: KeyRecord?, policy: String = "deny", wasRefused: Bool = false
  ) throws -> RuleRunner<MissingPodsRule> {
    var runner = RuleRunner(MissingPodsRule())
    runner.view.workloads = [
      try #require(try Deployments.workload(.replicaSet, "a", policy: policy))
    ]
    runner.record = record
    runner.wasRefused = wasRefused
    return runner
  }

  /// Returns the wakes and the notices.
  private func writes(_ runner: inout RuleRunner<MissingPodsRule>, until seconds: Double)
    -> [String]
  {
    runner.run(until: seconds).filter { $0.contains("wake") || $0.contains("post") }
  }

  /// The store, the policy, whether a replica has posted a refusal, and the first six seconds.
  static let wakes: [(KeyRecord?, String, Bool, [String])] = [
    (free, "deny", true, ["1: wake a", "3: wake a", "5: wake a"]),
    (full, "deny", true, ["1: post refused", "6: post refused"]),
    (full, "deny", false, ["1: wake a"]), (nil, "deny", true, []),
    (full, "wait", true, ["4: wake a", "6: wake a"]),
  ]

  @Test(arguments: wakes)
  func aWorkloadIsWokenWhenThatCanHelp(
    record: KeyRecord?, policy: String, wasRefused: Bool, expected: [String]
  ) throws {
    var runner = try makeRunner(record, policy: policy, wasRefused: wasRefused)
    #expect(writes(&runner, until: 6) == expected)
  }

  @Test func aWorkloadWithAllItsPodsCostsNothing() throws {
    var runner = try makeRunner(Self.free)
    runner.view.workloads = [try #require(try Deployments.workload(.replicaSet, "a", pods: 1))]
    #expect(runner.run(until: 60) == ["0: no series"])
    #expect(runner.queries == [])
  }

  @Test func eachVacancyGoesToTheWorkloadThatHasWaitedLongest() throws {
    var runner = RuleRunner(MissingPodsRule(), resource: .permit)
    runner.record = nil
    for (second, name) in ["c", "a", "b"].enumerated() {
      runner.view.workloads.append(try #require(try Deployments.workload(.replicaSet, name)))
      runner.decide(at: Double(second))
    }
    runner.record = KeyRecord(held: ["holder"], length: 3)
    #expect(runner.decide(at: 4) == ["wake c", "wake a", "no series"])
    #expect(runner.decide(at: 5) == ["wake b", "no series"])
  }

  /// The first one's Pod gets a claim each time, and is then refused by a quota.
  @Test func aWorkloadThatWastesItsVacancyGoesBehindTheOthers() throws {
    var runner = try makeRunner(Self.full, wasRefused: true)
    runner.decide()
    runner.view.workloads.append(try #require(try Deployments.workload(.replicaSet, "b")))
    runner.decide(at: 1)
    runner.record = Self.free
    #expect([10, 20, 30].map { runner.decide(at: $0).first } == ["wake a", "wake b", "wake a"])
  }

  /// Each wake gets its workload a claim, and a quota then refuses the Pod.
  @Test(arguments: ["wait", "deny"], 1...5)
  func workloadsOverTheirQuotaDoNotKeepTheKeyFromAnother(policy: String, count: Int) throws {
    var runner = try makeRunner(Self.full, wasRefused: true)
    let healthy = exchange(&runner.view.workloads, with: [])
    for number in 0..<count {
      runner.view.workloads.append(
        try #require(try Deployments.workload(.replicaSet, "over\(number)", policy: policy)))
    }
    runner.decide()
    runner.view.workloads += healthy
    runner.decide(at: 10)
    var claimedAt = 100
    let second = (100..<200).first { second in
      let claim = KeyRecord.Grant(token: Token("t"), holder: Holder(pod: "over", since: claimedAt))
      runner.record = KeyRecord(grants: [claim], waiters: [])
      runner.view.unixMilliseconds = second * 1000
      let wakes = runner.decide(at: Double(second)).filter { $0.hasPrefix("wake") }
      if !wakes.isEmpty { claimedAt = second }
      return wakes.first == "wake a"
    }
    #expect(try #require(second) <= 100 + 4 * (count + 1))
  }

  /// The notice may be about another Pod.
  @Test func aRefusalMustBeConfirmedAfterTwentyMinutes() throws {
    var runner = try makeRunner(Self.full, wasRefused: true)
    #expect(writes(&runner, until: 1219.5).last == "1196: post refused")
    runner.wasRefused = false
    #expect(writes(&runner, until: 1220) == ["1220: wake a"])
  }

  @Test(arguments: [full, nil])
  func aWorkloadIsWokenHoweverLongTheStoreHasKeptItOut(record: KeyRecord?) throws {
    var runner = try makeRunner(record, wasRefused: true)
    _ = runner.run(until: 7200.5)
    runner.record = Self.free
    #expect(writes(&runner, until: 7201) == ["7201: wake a"])
  }

  @Test func theKeyIsNoLongerWantedOnceTheWorkloadIsGone() throws {
    var runner = try makeRunner(Self.full, wasRefused: true)
    _ = runner.run(until: 100)
    runner.view.workloads = []
    #expect(runner.run(until: 200) == ["100: no series"])
    #expect(runner.dueAt == nil)
  }

  @Test func aReplicaThatIsNotTheLeaderPostsItsOwnRefusals() {
    var runner = RuleRunner(MissingPodsRule())
    runner.view.leaderSince = nil
    runner.view.refusedUntil = .seconds(12)
    #expect(
      writes(&runner, until: 60) == ["0: post refused", "5: post refused", "10: post refused"])
    #expect(runner.dueAt == nil)
  }

  /// A quota, for example, keeps the controller from creating its Pods.
  @Test func wakesThatDoNotHelpSlowDownAndEnd() throws {
    var runner = try makeRunner(Self.full, policy: "wait")
    _ = runner.run(until: 100)
    #expect(writes(&runner, until: 180).count == 10)
    _ = runner.run(until: 1204)
    let reads = runner.queries.count
    #expect(writes(&runner, until: 3604) == [])
    #expect(runner.queries.count - reads == 120)
  }

  /// Whether a replica has posted a refusal, who holds the key, and the series.
  @Test(arguments: [
    (true, "own", "k taken 1"), (false, "own", "k other 1"), (true, "another", "no series"),
  ])
  func aWorkloadThatIsStillMissingPodsIsReported(wasRefused: Bool, issuer: String, series: String)
    throws
  {
    var runner = try makeRunner(KeyRecord(held: ["holder"], issuer: issuer), wasRefused: wasRefused)
    runner.view.issuer = "own"
    #expect(runner.run(until: 20).last == "20: no series")
    #expect(runner.run(until: 21).last == "21: \(series)")
  }

  @Test func aJobThatPausesAfterAFailureIsNotReported() throws {
    var runner = try makeRunner(Self.free)
    let job = try Deployments.workload(.job, "a") { $0["status"] = ["failed": 1] }
    runner.view.workloads = [try #require(job)]
    #expect(runner.run(until: 60).last == "60: no series")
  }

  @Test func invalidAnnotationsAreReportedWithoutARequest() throws {
    var runner = try makeRunner(Self.full, policy: "perhaps", wasRefused: true)
    #expect(runner.run(until: 21) == ["1: no series", "21: k other 1"])
    #expect(runner.queries == [])
  }

  /// Whether the first two Pods are Ready, or nil if one does not exist.
  @Test(
    arguments: [([true, false], false), ([true, true], true), ([nil, false], true)]
      as [([Bool?], Bool)])
  func anOrderedStatefulSetIsMissingNoPodWhileItWaitsForAnEarlierOne(
    readiness: [Bool?], isWoken: Bool
  ) throws {
    var runner = try makeRunner(Self.full)
    runner.view.pods = try readiness.enumerated().compactMap { index, isReady in
      try isReady.map { isReady in
        try .running("db-\(index)", owner: "StatefulSet/db") {
          $0["status"]?["conditions"] = [["type": "Ready", "status": isReady ? "True" : "False"]]
        }
      }
    }
    let set = try Deployments.workload(
      .statefulSet, "db", replicas: 3, pods: runner.view.pods.count, policy: "wait")
    runner.view.workloads = [try #require(set)]
    #expect(writes(&runner, until: 4) == (isWoken ? ["4: wake db"] : []))
  }
}
