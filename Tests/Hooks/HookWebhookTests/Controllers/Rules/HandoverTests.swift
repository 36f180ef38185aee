import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct HandoverTests {
  private typealias Revision = Deployments.Revision

  /// The Pod `old` holds the lock, and `new` waits for it.
  private func single(_ application: WatchedPods.Report = .running) throws -> RuleRunner<
    RolloutRule
  > {
    let condition: PodCondition? = if case .running = application { nil } else { .deferred }
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(1, "old", isReady: true),
        .ofRevision(2, "new", application: application, condition: condition),
      ])
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 2,
      [Revision(number: 1, replicas: 1, available: 1), Revision(number: 2, replicas: 1)])
    runner.record = KeyRecord(held: ["old"], waiting: ["new"])
    return runner
  }

  /// One of three Pods has been replaced by `first`, and `second` waits.
  private func triple(isFirstReady: Bool) throws -> RuleRunner<RolloutRule> {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(1, "a", isReady: true, capacity: 3),
        .ofRevision(1, "b", isReady: true, capacity: 3),
        .ofRevision(2, "first", isReady: isFirstReady, capacity: 3),
        .ofRevision(2, "second", capacity: 3),
      ])
    runner.view.workloads = try Deployments.rollout(
      replicas: 3, pods: 4,
      [
        Revision(number: 1, replicas: 2, available: 2),
        Revision(number: 2, replicas: 2, available: isFirstReady ? 1 : 0),
      ])
    runner.record = KeyRecord(held: ["a", "b", "first"], waiting: ["second"], length: 3)
    return runner
  }

  @Test func aPreparedSuccessorEndsTheOldPod() throws {
    var runner = try single()
    #expect(runner.decide() == ["delete old"])
  }

  @Test(arguments: ["ErrImagePull", "CreateContainerConfigError", "ContainerCreating"])
  func aSuccessorThatCannotStartEndsNothingAndIsReportedOnce(reason: String) throws {
    var runner = try single(.waiting(reason))
    runner.warning = "a reason"
    #expect(runner.run(until: 600).map { $0.drop { $0 != " " } } == [" web RolloutBlocked"])
  }

  @Test func anotherCauseIsReportedTooButEverLessOften() throws {
    var runner = try single(.waiting("ErrImagePull"))
    var counts: [Int] = []
    for minute in 1...10 {
      runner.warning = "cause \(minute)"
      counts.append(runner.run(until: Double(minute * 60)).count)
    }
    #expect(counts.prefix(3) == [1, 1, 1])
    #expect(counts.reduce(0, +) < 7)
  }

  @Test func aSlowPullIsNotReported() throws {
    var runner = try single(.waiting("ContainerCreating"))
    #expect(runner.run(until: 600) == [])
  }

  /// The store is down, has a free lock, or is over its limit.
  @Test(arguments: [
    nil, KeyRecord(held: [], waiting: ["new"]),
    KeyRecord(held: ["old", "other"], waiting: ["new"]),
  ])
  func nothingEndsUnlessThatGivesTheSuccessorItsKey(record: KeyRecord?) throws {
    var runner = try single()
    runner.record = record
    #expect(runner.run(until: 60) == [])
  }

  @Test(arguments: [
    (["other", "new"], "web RolloutBlocked"), (["new", "other"], "delete old"),
    (["gone", "new"], "delete old"),
  ])
  func theKeyIsNotLostToAnotherWorkload(waiting: [String], expected: String) throws {
    var runner = try single()
    runner.view.pods.append(try .running("other", owner: "ReplicaSet/api-1", holds: false))
    runner.record = KeyRecord(held: ["old"], waiting: waiting)
    #expect(runner.run(until: 20).first?.hasSuffix(expected) == true)
  }

  /// The view of a key lacks the ReplicaSets without the guard, and those with another key.
  @Test func podsWithoutTheKeyAreNeverEnded() throws {
    var runner = try single()
    runner.view.workloads.removeAll { $0.reference.name == "web-1" }
    #expect(runner.run(until: 60).map { $0.drop { $0 != " " } } == [" web RolloutBlocked"])
  }

  @Test func aPauseOrAnUndoThatOneWatchLacksEndsNothing() throws {
    let revisions = [Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1)]
    for rollout in try [
      Deployments.rollout(replicas: 1, pods: 2, revisions, isPaused: true),
      Deployments.rollout(replicas: 1, pods: 2, revisions, current: 1),
      Deployments.rollout(replicas: 1, pods: 2, revisions, current: 3),
    ] {
      var runner = try single()
      runner.view.workloads = rollout
      #expect(!runner.run(until: 60).contains { $0.contains("delete") })
    }
  }

  @Test func aSuccessorOnAnUnreadyNodeEndsNothing() throws {
    var runner = try single()
    runner.view.unreadyNodes = ["node-1"]
    #expect(runner.run(until: 60) == [])
  }

  @Test func aSuccessorThatTheStoreDoesNotKnowEndsNothingAndIsReported() throws {
    var runner = try single()
    runner.record = KeyRecord(held: ["old"])
    #expect(runner.run(until: 14) == [])
    #expect(runner.run(until: 60).map { $0.drop { $0 != " " } } == [" web RolloutBlocked"])
  }

  @Test func anOldPodThatWaitsAheadGoesBeforeTheHolder() throws {
    var runner = try single()
    runner.view.pods.append(try .ofRevision(1, "waiter"))
    runner.record = KeyRecord(held: ["old"], waiting: ["waiter", "new"])
    #expect(runner.decide() == ["delete waiter"])
  }

  @Test func aLateWatchEndsNoSecondPod() throws {
    var runner = try triple(isFirstReady: true)
    #expect(Set(runner.run(until: 20).map { $0.drop { $0 != " " } }) == [" delete a"])
    runner.view.pods[0] = try .ofRevision(1, "a", capacity: 3, isBeingDeleted: true)
    #expect(runner.run(until: 60) == [])
  }

  @Test func noPodEndsForAFailedRevision() throws {
    var held = try single()
    held.failures = ["web-2/2"]
    #expect(!held.run(until: 60).contains { $0.hasSuffix("delete old") })
  }

  @Test func aCrashBesideAContainerThatRunsIsReportedSoon() throws {
    var runner = try single()
    runner.view.pods[1] = try .withExporter(
      2, "new", crashed: "exporter", isDown: true, condition: .lastRun)
    runner.record = KeyRecord(held: ["new"], since: -60)
    #expect(runner.run(until: 20).map { $0.drop { $0 != " " } } == [" web RolloutBlocked"])
  }

  @Test func noPodEndsForAPlaceholder() throws {
    var runner = try single()
    runner.view.pods[1] = try .ofRevision(2, "new", isPlaceholder: true)
    #expect(runner.run(until: 60).map { $0.drop { $0 != " " } } == [" web RolloutBlocked"])
  }

  @Test(arguments: [true, false])
  func aHolderThatIsNotReadyIsReportedAfterTheProgressDeadline(isPast: Bool) throws {
    var runner = try single()
    runner.view.pods[0] = try .ofRevision(1, "old", isGated: true)
    runner.view.pods[1] = try .ofRevision(2, "new", condition: .lastRun)
    runner.record = KeyRecord(held: ["new"], since: -60)
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 2, [Revision(number: 1, replicas: 1), Revision(number: 2, replicas: 1)]
    ) { $0["status"]?["conditions"] = [["reason": isPast ? "ProgressDeadlineExceeded" : ""]] }
    #expect(runner.run(until: 600) == (isPast ? ["0: web RolloutBlocked"] : []))
  }

  @Test func noSecondPodEndsWhileTheFirstSuccessorIsNotReady() throws {
    var runner = try triple(isFirstReady: false)
    #expect(!runner.run(until: 600).contains { $0.contains("delete") })
  }

  @Test func theNextPodEndsOnceTheLastSuccessorHasStayedReady() throws {
    var runner = try triple(isFirstReady: true)
    #expect(runner.run(until: 4) == [])
    let ready = runner.view.pods
    runner.view.pods = try triple(isFirstReady: false).view.pods
    runner.decide()
    runner.view.pods = ready
    #expect(runner.run(until: 8.9) == [])
    #expect(runner.run(until: 10).first == "9: delete a")
  }

  private func standbys(_ pods: [ManagedPod], available: Int = 0) throws -> RuleRunner<RolloutRule>
  {
    var runner = RuleRunner(RolloutRule(), pods)
    runner.view.workloads = try Deployments.rollout(
      replicas: 2, pods: 3,
      [
        Revision(number: 1, replicas: 2, available: 2),
        Revision(number: 2, replicas: 1, available: available),
      ], hasStandbys: true)
    return runner
  }

  @Test func aStandbyOnTrialGetsTheKeyAfterTheStandbysAheadOfIt() throws {
    var runner = try standbys([
      .standby(1, "old", holds: true), .standby(1, "spare"), .standby(2, "new", isOnTrial: true),
    ])
    runner.record = KeyRecord(held: ["old"], waiting: ["spare", "new"])
    #expect(runner.decide() == ["delete spare"])
    runner.view.pods[1] = try .standby(1, "fresh")
    runner.record = KeyRecord(held: ["old"], waiting: ["new", "fresh"])
    #expect(runner.decide(at: 1) == ["delete old"])
  }

  @Test func anotherWorkloadsStandbyDoesNotBlockARelease() throws {
    var runner = try standbys([
      .standby(1, "old", holds: true), .standby(2, "new", isOnTrial: true),
      .running("other", owner: "ReplicaSet/api-1", holds: false, isStandbyReady: true),
    ])
    runner.record = KeyRecord(held: ["old"], waiting: ["other", "new"])
    #expect(runner.decide() == ["delete old"])
  }

  @Test func aStandbyOnTrialIsReplacedOnceAnotherHasPassed() throws {
    var runner = try standbys(
      [
        .standby(1, "fresh"), .standby(2, "first", holds: true, isOnTrial: true),
        .standby(2, "second", isOnTrial: true),
      ], available: 1)
    runner.record = KeyRecord(held: ["first"], waiting: ["second", "fresh"])
    #expect(runner.decide() == ["delete second"])
  }

  @Test func aStandbyOnTrialIsReplacedIfAnotherWorkloadGetsTheKey() throws {
    var runner = try standbys([.standby(1, "spare"), .standby(2, "new", isOnTrial: true)])
    runner.record = KeyRecord(held: ["other"], waiting: ["new", "spare"])
    #expect(runner.decide() == ["delete new"])
  }

  @Test func nothingEndsWhileTheReplicaSetsAreListed() throws {
    var runner = try single()
    runner.view.hasAllWorkloads = false
    #expect(runner.run(until: 60) == [])
  }

  @Test func theEventsOfABlockedRolloutAreReadEveryFifteenSeconds() throws {
    var runner = try single(.waiting("ContainerCreating"))
    _ = runner.run(until: 600)
    let before = runner.lookups.count
    _ = runner.run(until: 660)
    #expect(runner.lookups.count - before == 4)
  }
}
