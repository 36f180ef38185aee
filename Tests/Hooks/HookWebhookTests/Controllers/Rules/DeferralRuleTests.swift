import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct DeferralRuleTests {
  private func pod(
    _ name: String, isDeferred: Bool = true, length: Int = 1, kind: String = "ReplicaSet",
    owner: String = "web-1",
    restartPolicy: String = "Always"
  ) throws -> ManagedPod {
    let settings = SidecarSettings(
      key: RuleRunner<DeferralRule>.key, token: Token("t"),
      terms: .permit(PermitTerms(length: length)))
    return try .running(
      name, owner: "\(kind)/\(owner)", holds: !isDeferred,
      condition: isDeferred ? .deferred : nil
    ) { pod in
      pod["spec"]?["restartPolicy"] = .string(restartPolicy)
      let arguments = JSONValue.array(settings.containerArguments.map(JSONValue.string))
      pod["spec"]?["initContainers"] = [
        ["name": .string(WatchedPods.identity.containerName), "args": arguments]
      ]
    }
  }

  /// The key's length, the number of unguarded Pods if that is known, and what happens to two Pods.
  static let cases: [(Int, Int?, [String])] = [
    (1, 1, ["a deferred", "b deferred"]), (1, 0, ["a is normal", "b is normal"]),
    (3, 2, ["a is normal", "b deferred"]), (3, nil, []),
  ]

  @Test(arguments: cases)
  func eachUnguardedPodCountsAsAHolder(length: Int, unguarded: Int?, expected: [String]) throws {
    var runner = RuleRunner(
      DeferralRule(), try [pod("b", length: length), pod("a", length: length)])
    runner.unguardedPods = unguarded.map { .init(count: $0) }
    #expect(runner.decide() == expected)
    #expect(runner.dueAt == .seconds(1))
  }

  private static let database = WorkloadReference("StatefulSet/db", in: "demo")

  @Test(arguments: [(1, ["a delayed", "b delayed"]), (2, ["a is normal", "b delayed"])])
  func anotherWorkloadsUnguardedPodCountsAsAHolderToo(length: Int, expected: [String]) throws {
    var runner = RuleRunner(
      DeferralRule(), try [pod("b", length: length), pod("a", length: length)])
    runner.view.unguardedHolders?.counts = [Self.database: 1]
    #expect(runner.decide() == expected)
  }

  @Test func besideAnotherWorkloadsUnguardedPodEveryHolderTakesUpRoom() throws {
    let job = try pod(
      "job", isDeferred: false, length: 2, kind: "Job", owner: "j", restartPolicy: "Never")
    var runner = RuleRunner(DeferralRule(), [try pod("a", length: 2), job])
    runner.view.unguardedHolders?.counts = [Self.database: 1]
    #expect(runner.decide() == ["a delayed"])
  }

  @Test func aPodGoesOnAsSoonAsTheOtherWorkloadsPodIsGone() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.view.unguardedHolders?.counts = [Self.database: 1]
    _ = runner.run(until: 600)
    runner.view.unguardedHolders?.counts = [:]
    #expect(runner.decide() == ["a is normal"])
  }

  @Test func anIncumbentDoesNotWaitForOtherWorkloads() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.view.unguardedHolders?.counts = [Self.database: 1]
    runner.rule.incumbents = [WorkloadReference("Deployment/web", in: "demo")]
    #expect(runner.decide() == ["a is normal"])
  }

  @Test func noPodGoesOnBeforeTheOtherWorkloadsAreKnown() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.view.unguardedHolders = nil
    #expect(runner.run(until: 10) == [])
  }

  @Test func aLateWatchGivesTheRoomToNoOtherPod() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("b", length: 3)])
    runner.unguardedPods = .init(count: 2)
    #expect(runner.decide() == ["b is normal"])
    runner.view.pods = try [pod("a", length: 3), pod("b", length: 3)]
    #expect(runner.decide(at: 1) == ["b is normal", "a deferred"])
    runner.view.pods = try [pod("a", length: 3), pod("b", isDeferred: false, length: 3)]
    #expect(runner.decide(at: 2) == ["a deferred"])
  }

  @Test(arguments: [("Always", "a deferred"), ("Never", "a is normal")])
  func onlyAPermanentHolderOfAnotherWorkloadTakesUpRoom(restartPolicy: String, expected: String)
    throws
  {
    let other = try pod(
      "other", isDeferred: false, length: 2, owner: "api-1", restartPolicy: restartPolicy)
    var runner = RuleRunner(DeferralRule(), [try pod("a", length: 2), other])
    runner.unguardedPods = .init(count: 1)
    #expect(runner.decide() == [expected])
  }

  @Test(arguments: [true, false])
  func aKeyIsServedOnlyWhileAnUnguardedApplicationRuns(isServing: Bool) throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.unguardedPods = .init(count: 1, isServing: isServing)
    runner.decide()
    #expect(runner.rule.isServedUnguarded == isServing)
  }

  @Test(arguments: [
    (true, true, ["new is normal"]), (false, true, []), (false, false, ["new is normal"]),
  ])
  func aSuccessorStaysDeferredUntilItIsPreparedOrAlone(
    isPrepared: Bool, hasOtherRevision: Bool, expected: [String]
  ) throws {
    let new = try ManagedPod.ofRevision(
      2, "new", application: isPrepared ? .running : .waiting("ErrImagePull"), condition: .deferred)
    let old = try ManagedPod.ofRevision(hasOtherRevision ? 1 : 2, "old", isReady: true)
    var runner = RuleRunner(DeferralRule(), [new, old])
    #expect(runner.decide() == expected)
  }

  @Test func aPodIsNotAloneWhileAnotherRevisionWantsOne() throws {
    let new = try ManagedPod.ofRevision(
      2, "new", application: .waiting("ErrImagePull"), condition: .deferred)
    var runner = RuleRunner(DeferralRule(), [new])
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 1, [.init(number: 1, replicas: 1), .init(number: 2, replicas: 1)])
    #expect(runner.run(until: 60) == [])
  }

  @Test func aDeferredPodSetsTheLengthAsItsAdmissionWouldHave() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a", length: 5)], resource: .permit)
    #expect(runner.decide() == ["length 5", "a is normal"])
  }

  @Test func jobsShareTheRoomBesideAnUnguardedOneWhateverTheirNames() throws {
    var runner = RuleRunner(
      DeferralRule(),
      try ["backup-29979370", "by-hand"].map { try pod($0, length: 2, kind: "Job", owner: $0) })
    runner.unguardedPods = .init(count: 1)
    #expect(runner.decide().count { $0.hasSuffix("is normal") } == 1)
  }

  @Test func aStuckRolloutIsListedEveryFifteenSeconds() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.unguardedPods = .init(count: 1)
    _ = runner.run(until: 600)
    #expect(runner.run(until: 660).count == 4)
  }

  @Test func aPodStaysDeferredUntilTheListOfPodsArrives() throws {
    var runner = RuleRunner(DeferralRule(), [try pod("a")])
    runner.isHanging = true
    #expect(runner.run(until: 10) == [])
    runner.view.answers[try #require(runner.lookups.first)] = .pods(.init())
    #expect(runner.decide() == ["a is normal"])
  }
}
