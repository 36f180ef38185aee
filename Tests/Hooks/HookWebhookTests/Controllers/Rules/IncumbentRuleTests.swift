import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct IncumbentRuleTests {
  private static let web = WorkloadReference("Deployment/web", in: "demo")
  private static let api = WorkloadReference("Deployment/api", in: "demo")

  private func runner(_ pods: [ManagedPod]) -> RuleRunner<IncumbentRule> {
    var runner = RuleRunner(IncumbentRule(), pods)
    runner.view.unguardedHolders?.counts = [Self.api: 1]
    return runner
  }

  @Test func aKeyWithoutUnguardedPodsCostsNothing() throws {
    var runner = RuleRunner(IncumbentRule(), [try .ofRevision(1, "a", isReady: true)])
    #expect(runner.run(until: 3600) == [])
    #expect(runner.queries == [])
  }

  @Test func aWorkloadThatRunsIsAnIncumbentWithOrWithoutTheKey() throws {
    var runner = runner([try .ofRevision(1, "a", isReady: true)])
    #expect(runner.run(until: 700).map { $0.prefix { $0 != ":" } } == ["0", "0", "600", "600"])
    #expect(runner.rule.workloads == [Self.web, Self.api])
  }

  @Test(arguments: [true, false])
  func theNextLeaderKnowsAWorkloadWhosePodWasDrained(hasRun: Bool) throws {
    var first = runner(hasRun ? [try .ofRevision(1, "old", isReady: true)] : [])
    first.decide()
    var next = runner([try .ofRevision(1, "new", condition: .deferred)])
    next.failures = first.failures
    _ = next.run(until: 60)
    #expect(next.rule.workloads.contains(Self.web) == hasRun)
    #expect(next.queries.count == 1)
  }

  @Test func aReadThatFailsIsRepeated() throws {
    var first = runner([try .ofRevision(1, "old", isReady: true)])
    first.decide()
    var next = runner([try .ofRevision(1, "new", condition: .deferred)])
    next.failures = first.failures
    next.record = nil
    _ = next.run(until: 5)
    #expect(next.rule.workloads == [Self.api])
    next.record = first.record
    _ = next.run(until: 10)
    #expect(next.rule.workloads == [Self.web, Self.api])
  }

  @Test func aNewWorkloadThatHasFoundRoomDoesNotBecomeAnIncumbent() throws {
    var runner = runner([try .ofRevision(1, "a", capacity: 3, condition: .deferred)])
    runner.decide()
    runner.view.pods = [try .ofRevision(1, "a", isReady: true, capacity: 3)]
    runner.decide()
    #expect(runner.rule.workloads == [Self.api])
  }

  @Test(arguments: [true, false])
  func aNewWorkloadIsNoIncumbentWhileOnlySomeOfItsPodsHaveRoom(isBuiltIn: Bool) throws {
    var runner = runner(
      try [
        .ofRevision(1, "a", isReady: true, capacity: 2),
        .ofRevision(1, "b", capacity: 2, condition: .deferred),
      ])
    if isBuiltIn { runner.view.workloads = try Deployments.rollout(replicas: 2, pods: 2) }
    runner.decide()
    #expect(runner.rule.workloads == [Self.api])
  }

  @Test func aJobIsNeverAnIncumbent() throws {
    var runner = runner([try .running(owner: "Job/once") { $0["spec"]?["restartPolicy"] = "Never" }]
    )
    runner.view.unguardedHolders?.counts = [WorkloadReference("CronJob/nightly", in: "demo"): 1]
    runner.decide()
    #expect(runner.rule.workloads == [])
  }
}
