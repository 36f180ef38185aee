import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct FallbackTests {
  private typealias Revision = Deployments.Revision

  /// `new` has taken the lock from a Pod of the first revision, whose replacement is `fresh`.
  private func afterHandover(_ new: ManagedPod, capacity: Int = 1) throws -> RuleRunner<
    RolloutRule
  > {
    var runner = RuleRunner(
      RolloutRule(), [try .ofRevision(1, "fresh", capacity: capacity, isGated: true), new])
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 2, [Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1)])
    runner.record = KeyRecord(held: ["new"], length: capacity)
    return runner
  }

  private func crashing(capacity: Int = 1, condition: PodCondition? = nil) throws -> ManagedPod {
    try .ofRevision(
      2, "new", capacity: capacity, application: .crashing, condition: condition, hasCrashed: true)
  }

  @Test func theReplacementStaysGatedWhileTheNewPodRuns() throws {
    var runner = try afterHandover(.ofRevision(2, "new"))
    #expect(runner.steps(until: 15) == ["15: new is last-run"])
    runner.view.pods[1] = try .ofRevision(2, "new", condition: .lastRun)
    #expect(runner.steps(until: 3600) == [])
    #expect(runner.rule.holds.pods == ["uid-fresh"])
  }

  @Test func aFurtherUpdateIsExplainedWhileItWaitsAndWokenEverLessOftenAfterThat() throws {
    var runner = try afterHandover(.ofRevision(2, "new", condition: .lastRun))
    try runner.deploy(
      Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1), current: 3)
    runner.view.unixMilliseconds = 59_000
    #expect(runner.decide() == [])
    #expect(runner.rule.holds.reasons.values.first == .updateWaits(forRevision: 1))
    runner.view.unixMilliseconds = 60_000
    #expect(runner.steps(until: 7) == ["1: wake web-1", "2: wake web-1", "4: wake web-1"])
    #expect(runner.rule.holds.reasons.isEmpty)
  }

  @Test func aSupersededRevisionGetsNoRestart() throws {
    var runner = try afterHandover(crashing())
    try runner.deploy(
      Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1), current: 3)
    #expect(runner.steps(until: 0) == ["0: new is withdrawn"])
    runner.view.pods[1] = try crashing(condition: .withdrawn)
    runner.record = KeyRecord(held: ["fresh"])
    #expect(runner.steps(until: 0) == ["0: web RevisionFailed"])
  }

  @Test func theFirstCrashLetsTheReplacementPrepareAndALastingOneFailsTheRevision() throws {
    var runner = try afterHandover(crashing())
    #expect(runner.steps(until: 14) == [])
    #expect(runner.rule.holds.pods == [])
    #expect(runner.steps(until: 15) == ["15: web RevisionFailed", "15: new is withdrawn"])
    #expect(runner.failures.contains("web-2/2"))
  }

  @Test func aSecondContainerThatRunsChangesNothing() throws {
    var runner = try afterHandover(.withExporter(2, "new", crashed: "app", isDown: true))
    #expect(runner.steps(until: 15) == ["15: web RevisionFailed", "15: new is withdrawn"])
    #expect(runner.problem.contains("new -c app"))
  }

  @Test func aSecondContainerThatCrashesFailsNothing() throws {
    var runner = try afterHandover(
      .withExporter(2, "new", crashed: "exporter", isDown: true, condition: .lastRun))
    runner.record = KeyRecord(held: ["new"], since: -60)
    #expect(runner.steps(until: 600) == [])
    #expect(runner.rule.holds.pods == ["uid-fresh"])
  }

  @Test func theTimeCountsFromWhenThePodGotTheKey() throws {
    var runner = try afterHandover(
      .withExporter(2, "new", crashed: "app", crashedAt: 1009, isDown: true))
    runner.record = KeyRecord(held: ["new"], since: 1000)
    runner.view.unixMilliseconds = 1_015_000
    #expect(runner.steps(until: 0) == ["0: web RevisionFailed", "0: new is withdrawn"])
  }

  @Test func aCrashFromBeforeThePodGotTheKeyDoesNotCount() throws {
    var runner = try afterHandover(
      .withExporter(2, "new", crashed: "app", crashedAt: 999, isDown: true))
    runner.record = KeyRecord(held: ["new"], since: 1000)
    runner.view.unixMilliseconds = 1_015_000
    #expect(runner.steps(until: 0) == [])
  }

  @Test func aSlowCrashIsPaidForOnce() throws {
    var runner = try afterHandover(.ofRevision(2, "new", condition: .lastRun))
    runner.record = KeyRecord(held: [])
    #expect(runner.steps(until: 2) == [])
    #expect(runner.rule.holds.pods == [])
    #expect(runner.rule.holds.silentNodes == [])
    runner.view.pods[1] = try .ofRevision(2, "new", condition: .lastRun, hasCrashed: true)
    #expect(runner.steps(until: 2) == ["2: web RevisionFailed", "2: new is withdrawn"])
  }

  @Test func aLastRunThatEndsWithoutACrashIsNoFailure() throws {
    var runner = try afterHandover(.ofRevision(2, "new", condition: .lastRun))
    runner.record = KeyRecord(held: [])
    #expect(runner.steps(until: 60) == ["60: new is normal"])
  }

  @Test func aNewLeaderTakesTheLabelOfACrashedPodForAFailure() throws {
    var runner = try afterHandover(.ofRevision(2, "new", condition: .withdrawn, hasCrashed: true))
    runner.record = KeyRecord(held: [])
    #expect(runner.steps(until: 0) == ["0: web RevisionFailed"])
  }

  @Test func anInitContainerThatRunsGetsNoLabel() throws {
    var runner = try afterHandover(
      .ofRevision(2, "new", application: .unstarted) { pod in
        let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
        let specs = pod["spec"]?["initContainers"]?.array ?? []
        let statuses = pod["status"]?["initContainerStatuses"]?.array ?? []
        pod["spec"]?["initContainers"] = .array(specs + [["name": "migrate", "command": command]])
        pod["status"]?["initContainerStatuses"] = .array(
          statuses + [WatchedPods.Report.running.status("migrate")])
        pod["status"]?["conditions"] = []
      })
    #expect(runner.steps(until: 3600) == [])
  }

  @Test func aPodThatRunsAgainAfterACrashHasNotFailedButGetsNoFurtherRun() throws {
    var runner = try afterHandover(.ofRevision(2, "new", hasCrashed: true))
    #expect(runner.steps(until: 15) == ["15: new is last-run"])
    runner.view.pods[1] = try .ofRevision(2, "new", condition: .lastRun, hasCrashed: true)
    #expect(runner.steps(until: 3600) == [])
    runner.view.pods[1] = try .ofRevision(
      2, "new", isReady: true, condition: .lastRun, hasCrashed: true)
    try runner.deploy(
      Revision(number: 1, replicas: 1),
      Revision(number: 2, replicas: 1, available: 1, availableAs: .some(nil)))
    #expect(runner.decide() == ["mark web-2 as 2", "new is normal"])
  }

  @Test func theFirstCrashTakesTheRevisionsOtherPodsOutOfTheWaitQueue() throws {
    var runner = try afterHandover(crashing())
    runner.view.pods.append(try .ofRevision(2, "next"))
    runner.record = KeyRecord(held: ["new"], waiting: ["next"])
    #expect(runner.steps(until: 0) == ["0: next is withdrawn"])
  }

  @Test(arguments: [true, false])
  func aPodThatHasGivenWayByItselfHasFailed(isLeaderNew: Bool) throws {
    var runner = try afterHandover(.ofRevision(2, "new", hasCrashed: true))
    runner.decide()
    if isLeaderNew { runner.rule = RolloutRule() }
    runner.view.pods[0] = try .ofRevision(1, "fresh", isReady: true)
    runner.record = KeyRecord(held: ["fresh"], waiting: ["new"])
    #expect(runner.steps(until: 0) == ["0: web RevisionFailed", "0: new is withdrawn"])
  }

  @Test func aContainerThatEndedWhileItWaitedIsNoFailure() throws {
    var runner = try afterHandover(crashing())
    runner.record = KeyRecord(held: ["fresh"], waiting: ["new"])
    #expect(runner.steps(until: 600) == [])
  }

  @Test(arguments: [("Unknown", false), ("ContainerStatusUnknown", false), ("OOMKilled", true)])
  func aRebootIsNoCrash(reason: String, hasCrashed: Bool) throws {
    var status = WatchedPods.Report.running.status("app")
    status["lastState"] = ["terminated": ["exitCode": 137, "reason": .string(reason)]]
    let pod = try ManagedPod.ofRevision(2, "new") { $0["status"]?["containerStatuses"] = [status] }
    #expect(pod.hasCrashed == hasCrashed)
  }

  @Test func nothingFallsBackOnceThePodWasAvailable() throws {
    var runner = try afterHandover(.ofRevision(2, "new", isReady: true))
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 2,
      [Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1, available: 1)])
    runner.decide()
    runner.view.pods[1] = try crashing()
    #expect(runner.steps(until: 600) == [])
    runner.record = KeyRecord(held: ["fresh"], waiting: ["new"])
    #expect(runner.steps(until: 1200) == [])
  }

  @Test func theOtherHooksPlaceholderCannotKeepTheKey() throws {
    let name = HookIdentity.atLeastSemaphore(variant: nil).placeholderAnnotation
    var runner = try afterHandover(
      .ofRevision(2, "new") { $0["metadata"]?["annotations"]?[name] = "true" })
    #expect(
      runner.steps(until: 15) == ["15: web RevisionFailed", "15: delete new"])
  }

  @Test func aPodWithASparePermitKeepsRestarting() throws {
    var runner = try afterHandover(crashing(capacity: 2), capacity: 2)
    #expect(runner.steps(until: 600) == [])
  }

  @Test func aNewLeaderKeepsANewPodOfAFailedRevisionGated() throws {
    var runner = try afterHandover(.ofRevision(2, "new", isGated: true))
    runner.failures = ["web-2/2"]
    runner.decide()
    #expect(runner.rule.holds.pods == ["uid-new"])
  }

  @Test func theRecordIsRenewedAndARefusedOneIsRepeated() throws {
    var runner = try afterHandover(crashing(condition: .withdrawn))
    runner.failures = ["web-2/2"]
    runner.failing = ["post failed"]
    #expect(runner.run(until: 2).count { $0.hasSuffix("post failed") } == 3)
    runner.failing = []
    #expect(runner.run(until: 700) == [3, 303, 603].map { "\($0): post failed" })
  }

  @Test func aNewRevisionNumberIsANewTry() throws {
    var runner = try afterHandover(crashing(condition: .withdrawn))
    runner.failures = ["web-2/1"]
    #expect(runner.steps(until: 0) == ["0: new is normal"])
  }

  @Test func aFailedPodMayRunOnceNoOlderRevisionWantsPods() throws {
    var runner = try afterHandover(crashing(condition: .withdrawn))
    runner.failures = ["web-2/2"]
    runner.view.workloads.removeAll { $0.reference.name == "web-1" }
    #expect(runner.decide() == ["new is normal"])
  }

  @Test func anUnavailableStoreChangesNoLabel() throws {
    var runner = try afterHandover(crashing(condition: .withdrawn))
    runner.record = nil
    #expect(runner.steps(until: 600) == [])
    #expect(runner.rule.holds.pods.contains("uid-new"))
  }

  @Test(arguments: [KeyRecord(held: [], waiting: ["new"]), KeyRecord(held: ["other"])])
  func theReplacementAvoidsTheNodeOfASuccessorThatDoesNotTakeTheKey(record: KeyRecord) throws {
    var runner = try afterHandover(.ofRevision(2, "new"))
    runner.record = record
    #expect(runner.steps(until: 3) == [])
    #expect(runner.rule.holds.pods == [])
    #expect(runner.rule.holds.silentNodes == ["node-1"])
  }

  @Test func theReplacementOfAnEvictedPodRunsBesideASuccessorThatCannotStart() throws {
    var runner = try afterHandover(
      .ofRevision(2, "new", application: .waiting("ErrImagePull"), condition: .deferred))
    runner.record = KeyRecord(held: [])
    runner.decide()
    #expect(runner.rule.holds.pods == [])
  }

  @Test func onlyOneReplacementIsHeldForEachSuccessor() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(1, "a", isReady: true, capacity: 3), .ofRevision(2, "new", capacity: 3),
        .ofRevision(1, "b", capacity: 3, isGated: true),
        .ofRevision(1, "c", capacity: 3, isGated: true),
      ])
    runner.view.workloads = try Deployments.rollout(
      replicas: 3, pods: 4, [Revision(number: 1, replicas: 3), Revision(number: 2, replicas: 1)])
    runner.record = KeyRecord(held: ["a", "new"], length: 3)
    #expect(runner.steps(until: 14) == [])
    #expect(runner.rule.holds.pods == ["uid-c"])
  }
}
