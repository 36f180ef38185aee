import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct AdoptionRuleTests {
  private static func old(_ wanted: Int, leaving: Int = 0) -> UnguardedPods {
    .init(count: wanted + leaving, wantedCount: wanted)
  }

  private func workloads(_ name: String = "web", replicas: Int = 1, isPaused: Bool = false) throws
    -> [GuardedWorkload]
  {
    try Deployments.rollout(
      replicas: replicas, pods: replicas + 1, [.init(number: 2, replicas: 1)], isPaused: isPaused,
      name: name)
  }

  /// Gives the rule the answers that ``DeferralRule`` asks for. Returns its actions, and the Pods that may go on.
  private func decide(
    _ runner: inout RuleRunner<AdoptionRule>, beside old: UnguardedPods
  ) -> (actions: [String], free: [String]) {
    for controller in runner.view.pods.compactMap(\.controller) {
      runner.view.answers[.unguardedPods(controller)] = .pods(old)
    }
    let actions = runner.decide()
    let free = runner.view.pods.filter {
      !$0.isLetThrough && !runner.rule.holds.pods.contains($0.reference.uid)
    }
    return (actions, free.map(\.reference.name))
  }

  private func runner(_ pods: [ManagedPod], replicas: Int = 1) throws -> RuleRunner<AdoptionRule> {
    var runner = RuleRunner(AdoptionRule(), pods)
    runner.view.workloads = try workloads(replicas: replicas)
    return runner
  }

  private func placeholder(_ name: String = "p", of owner: String = "web", capacity: Int = 1) throws
    -> ManagedPod
  {
    try .ofRevision(2, name, capacity: capacity, of: owner, isGated: true, isPlaceholder: true)
  }

  @Test func nothingGoesOnBeforeTheOldPodsAreKnown() throws {
    var runner = try runner([placeholder()])
    runner.decide()
    #expect(runner.rule.holds.pods == ["uid-p"])
  }

  @Test func onePlaceholderAtATimeGoesOn() throws {
    var runner = try runner(
      [placeholder("p", capacity: 2), placeholder("q", capacity: 2)], replicas: 2)
    #expect(decide(&runner, beside: Self.old(2)) == ([], ["p"]))
  }

  @Test(arguments: [old(0), old(0, leaving: 1)])
  func aPlaceholderIsReplacedOnceTheOldPodEnds(old: UnguardedPods) throws {
    var runner = try runner([.ofRevision(2, "p", isReady: true, isPlaceholder: true)])
    #expect(decide(&runner, beside: old).actions == ["delete p"])
  }

  @Test(arguments: [true, false])
  func theNextPlaceholderWaitsUntilTheRealPodsAreReady(isReady: Bool) throws {
    var runner = try runner(
      [.ofRevision(2, "real", isReady: isReady, capacity: 2), placeholder(capacity: 2)], replicas: 2
    )
    #expect(decide(&runner, beside: Self.old(1)) == ([], isReady ? ["p"] : []))
  }

  @Test func aPlaceholderKeepsItsTurnWhileAnOldPodIsReplaced() throws {
    var runner = try runner([.ofRevision(2, "p", isPlaceholder: true)])
    #expect(decide(&runner, beside: Self.old(1, leaving: 1)) == ([], ["p"]))
    runner.view.pods = [try placeholder()]
    #expect(decide(&runner, beside: Self.old(1, leaving: 1)) == ([], []))
  }

  @Test func anOldReplicaSetWithoutAPodIsReplacedToo() throws {
    var runner = try runner([placeholder()])
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 0, [.init(number: 2, replicas: 1)])
    #expect(decide(&runner, beside: Self.old(1)) == ([], ["p"]))
  }

  @Test func aCrashingPodOfAnEarlierRevisionDoesNotHoldUpTheNext() throws {
    var runner = try runner(
      [.ofRevision(1, "real", capacity: 2, application: .crashing), placeholder(capacity: 2)],
      replicas: 2)
    #expect(decide(&runner, beside: Self.old(1)) == ([], ["p"]))
  }

  @Test func theKeyStaysWithAnAdoptionWhoseOldPodIsEnding() throws {
    var runner = try runner([placeholder("a-p", of: "a"), placeholder("b-p", of: "b")])
    runner.view.workloads = try workloads("a") + workloads("b")
    runner.unguardedPods = Self.old(1)
    #expect(decide(&runner, beside: Self.old(1)).free == ["a-p"])
    runner.view.workloads =
      try Deployments.rollout(replicas: 1, pods: 0, [.init(number: 2, replicas: 1)], name: "a")
      + workloads("b")
    runner.view.pods.removeFirst()
    #expect(decide(&runner, beside: Self.old(1)).free == [])
  }

  @Test func theOldRevisionOfADeploymentWithANewKeyKeepsItsKey() throws {
    var runner = try runner([placeholder()])
    runner.view.workloads += try workloads("api").filter { $0.kind == .replicaSet }
    #expect(decide(&runner, beside: Self.old(1)) == ([], []))
  }

  @Test(arguments: [("Always", false), ("Never", true)])
  func onlyAPodThatWillEndIsWaitedFor(restartPolicy: JSONValue, goesOn: Bool) throws {
    let other = try ManagedPod.running("other", owner: nil) {
      $0["spec"]?["restartPolicy"] = restartPolicy
    }
    var runner = try runner([placeholder(), other])
    #expect(decide(&runner, beside: Self.old(1)).free == (goesOn ? ["p"] : []))
  }

  @Test func aRealPodWithoutRoomIsReplaced() throws {
    var runner = try runner([.ofRevision(2, "real", isGated: true)])
    #expect(decide(&runner, beside: Self.old(1)).actions == ["delete real"])
    #expect(decide(&runner, beside: Self.old(0, leaving: 1)) == ([], ["real"]))
  }

  @Test func aPausedDeploymentKeepsNoReadyPlaceholder() throws {
    var runner = try runner([.ofRevision(2, "p", isReady: true, isPlaceholder: true)])
    runner.view.workloads = try workloads(isPaused: true)
    #expect(decide(&runner, beside: Self.old(1)).actions == ["delete p"])
  }

  @Test(arguments: [BuiltInKind.deployment, .statefulSet])
  func anotherWorkloadKeepsTheKeyEvenWithoutAPod(kind: BuiltInKind) throws {
    var runner = try runner([placeholder()])
    runner.view.workloads += [try #require(try Deployments.workload(kind, "api"))]
    #expect(decide(&runner, beside: Self.old(1)) == ([], []))
    let rival = WorkloadReference("\(kind.rawValue)/api", in: "demo")
    #expect(runner.rule.holds.reasons.values.first == .keyTaken(by: rival))
  }

  @Test(arguments: [(1, false), (2, true)])
  func anAdoptionBeginsOnlyIfOtherUnguardedPodsLeaveRoom(capacity: Int, begins: Bool) throws {
    var runner = try runner([
      .ofRevision(2, "p", capacity: capacity, isGated: true, isPlaceholder: true)
    ])
    runner.view.unguardedHolders?.counts = ["Deployment/web", "Pod/restored"].reduce(into: [:]) {
      $0[WorkloadReference($1, in: "demo")] = 1
    }
    runner.view.workloads = try workloads()
    let result = decide(&runner, beside: Self.old(1))
    // With room, a real Pod takes the placeholder's place.
    #expect(result == (begins ? ["delete p"] : [], []))
    let problem = RolloutProblem.noRoom(
      beside: UnguardedHolders(counts: [WorkloadReference("Pod/restored", in: "demo"): 1]))
    #expect(runner.rule.holds.reasons.values.contains(problem) == !begins)
  }

  @Test func anAdoptionThatHasBegunGoesOnBesideOtherUnguardedPods() throws {
    var runner = try runner(
      [.ofRevision(2, "real", isReady: true, capacity: 2), placeholder(capacity: 2)], replicas: 2)
    runner.view.unguardedHolders?.counts = [WorkloadReference("Pod/restored", in: "demo"): 1]
    #expect(decide(&runner, beside: Self.old(1)) == ([], ["p"]))
  }

  /// The order of the watches' events must not matter.
  @Test(arguments: [["a", "b", "c"], ["c", "b", "a"], ["b", "c", "a"]])
  func ofSeveralDeploymentsOnlyTheFirstIsAdopted(names: [String]) throws {
    var runner = RuleRunner(AdoptionRule())
    runner.unguardedPods = Self.old(1)
    for name in names {
      runner.view.workloads += try workloads(name)
      runner.view.pods.append(try placeholder("\(name)-p", of: name))
      #expect(decide(&runner, beside: Self.old(1)) == ([], ["\(names[0])-p"]))
    }
  }

  @Test(arguments: [("25%", false), (JSONValue.number("1"), true)])
  func moreReplicasThanPermitsNeedAStrategyThatCanFinish(unavailable: JSONValue, goesOn: Bool)
    throws
  {
    var runner = try runner([placeholder(capacity: 2)])
    runner.view.workloads = try Deployments.rollout(
      replicas: 3, pods: 4, [.init(number: 2, replicas: 1)]
    ) { $0["spec"]?["strategy"]?["rollingUpdate"] = ["maxUnavailable": unavailable] }
    #expect(decide(&runner, beside: Self.old(2)).free == (goesOn ? ["p"] : []))
  }
}
