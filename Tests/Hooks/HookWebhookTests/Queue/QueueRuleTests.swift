import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookStatus
@testable import HookWebhook

@Suite("Queue: whose turn it is")
struct QueueRuleTests {
  private func jobs(_ names: String..., defect: ModelJob.Defect? = nil, in cluster: ModelCluster) {
    for name in names { cluster.submit(ModelJob(name) { $0.defect = defect }) }
  }

  /// Runs until these applications have started, in this order.
  private func expect(
    _ starts: [String], within seconds: Double, in cluster: ModelCluster,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    try await cluster.run(within: seconds) { cluster.starts.count >= starts.count }
    #expect(cluster.starts == starts, sourceLocation: sourceLocation)
    #expect(cluster.checker.violation == nil, sourceLocation: sourceLocation)
  }

  // MARK: Order

  @Test(arguments: [nil, 1])
  func jobsRunInOrderOfPriorityAndSubmission(limit: Int?) async throws {
    let cluster = try ModelCluster(limit: limit)
    jobs("d", "c", "b", in: cluster)
    cluster.submit(ModelJob("urgent") { $0.priorityClass = "urgent" })
    try await expect(["urgent", "d", "c", "b"], within: 30, in: cluster)
  }

  @Test func jobsGatedPodsAndPodsOnNodesTakeTurns() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.deploy("holder", seconds: 5)
    cluster.deploy("before", seconds: 1)
    try await cluster.run(seconds: 1)
    jobs("job", in: cluster)
    try await cluster.run(seconds: 1)
    cluster.create(ModelPod("gated"))
    cluster.deploy("after", seconds: 1)
    try await expect(["holder", "before", "job", "after", "gated"], within: 40, in: cluster)
  }

  @Test func namespacesTakeTurnsAndPriorityAppliesWithinEach() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.setLimit(1)
    cluster.deploy("holder", seconds: 5)
    try await cluster.run(seconds: 1)
    jobs("team1", "team2", "team3", in: cluster)
    for name in ["lab", "urgent"] {
      try await cluster.run(seconds: 1)
      cluster.submit(ModelJob(name) { ($0.namespace, $0.priorityClass) = ("lab", name) })
    }
    try await cluster.run(seconds: 2)
    let order = ["team1", "urgent", "team2", "lab", "team3"]
    let stored = try await cluster.store.read(
      ModelCluster.key, allowsCached: false, time: cluster.time)
    #expect(
      cluster.queue.waiters(for: ModelCluster.key, after: stored.waiters).map(\.podUID) == order)
    #expect(cluster.queue.waitingCount(in: "lab") == 2)
    #expect(
      cluster.events.filter { $0.pod.name == "lab" }.map(\.note)
        == ["Queued for a permit for team/licence. The key is held in other namespaces."])
    try await expect(["holder"] + order, within: 60, in: cluster)
  }

  @Test func aNewLeaderKeepsThePermitOfAJobThatIsStarting() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("a", "b", in: cluster)
    for _ in 1...10 {
      try await cluster.run(seconds: 0.5)
      cluster.changeLeader()
    }
    try await expect(["a", "b"], within: 20, in: cluster)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1])
  }

  @Test func aDeletedJobLeavesNoPlaceBehind() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("job", defect: .noServiceAccount, in: cluster)
    try await cluster.run(seconds: 2)
    try await cluster.delete(cluster.jobs[0])
    cluster.deploy("other")
    try await expect(["other"], within: 1, in: cluster)
  }

  @Test func anEntryThatWaitsForItsLockReservesNoPermit() async throws {
    let cluster = try ModelCluster(limit: 1)
    let label = HookIdentity.exactlyOne(variant: nil).queueLabel
    let both = ModelJob("both") { $0.otherLabels = [label: "waiting"] }
    cluster.submit(both, ModelJob("other"))
    try await expect(["other"], within: 4, in: cluster)
    both.otherLabels = [label: "admitted"]
    cluster.touch(both)
    try await expect(["other", "both"], within: 10, in: cluster)
  }

  @Test func aJobThatWaitsForItsPermitLetsTheNextHaveTheLock() async throws {
    let cluster = try ModelCluster(limit: nil)
    let label = HookIdentity.atLeastSemaphore(variant: nil).queueLabel
    let both = ModelJob("both") { $0.otherLabels = [label: "waiting"] }
    cluster.submit(both, ModelJob("other"))
    try await expect(["other"], within: 15, in: cluster)
    #expect(both.state == "waiting")
  }

  // MARK: Indexed Jobs

  @Test func anIndexedJobKeepsFreePermitsUntilItHasEnough() async throws {
    let cluster = try ModelCluster(limit: 2)
    cluster.deploy("holder", seconds: 20)
    try await cluster.run(seconds: 1)
    cluster.submit(.indexed("gang", pods: 2), ModelJob("small"))
    try await cluster.run(seconds: 1)
    cluster.deploy("late", seconds: 1)
    try await expect(["holder", "gang", "gang", "late", "small"], within: 40, in: cluster)
  }

  @Test func aHugeJobHasBoundedPlacesAndStillWaitsForAllItsPermits() async throws {
    let cluster = try ModelCluster(limit: 150)
    cluster.deploy("holder", seconds: 100)
    try await cluster.run(seconds: 1)
    cluster.submit(.indexed("gang", pods: 150))
    try await cluster.run(seconds: 1)
    #expect(cluster.jobs[0].isSuspended)
    let record = try await cluster.store.read(
      ModelCluster.key, allowsCached: false, time: cluster.time)
    #expect(record.waiters.count == 51)
  }

  @Test(arguments: [true, false])
  func anEntryThatCannotFitBesideADeploymentKeepsNoPermitAndIsTold(isIndexed: Bool) async throws {
    let cluster = try ModelCluster(limit: 2)
    let server = cluster.deploy("server")
    try await cluster.run(seconds: 1)
    let large = isIndexed ? ModelJob.indexed("large", pods: 2) : ModelJob("large") { $0.length = 1 }
    cluster.submit(large, ModelJob("small"))
    try await expect(["server", "small"], within: 5, in: cluster)
    #expect(cluster.reasons(of: "large") == ["HolderNeverEnds"])
    try await cluster.delete(server)
    #expect(try await cluster.run(within: 20) { large.isComplete })
  }

  @Test func anIndexedJobThatExceedsTheLimitRunsInPartsAndIsTold() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(.indexed("large", pods: 2))
    try await expect(["large", "large"], within: 15, in: cluster)
    #expect(cluster.reasons(of: "large") == ["ExceedsLimit"])
  }

  /// The annotation, the most that admission allows, and the permits that the Job takes together.
  @Test(arguments: [
    ("200", 200, 200), ("201", 200, 1), ("200", 1, 1), ("0", 200, 1), ("x", 200, 1),
  ])
  func aLengthThatAdmissionRefusesCountsAsOne(length: String, maximum: Int, size: Int) throws {
    let identity = HookIdentity.atLeastSemaphore(variant: nil)
    let annotations: JSONValue = [
      identity.guardAnnotation: "true", identity.keyAnnotation: "k",
      identity.lengthAnnotation: .string(length),
    ]
    let job = ModelJob.indexed("job", pods: 200).json(identity, annotations: annotations)
    let entry = try QueueEntry(
      JSONDocument(parsing: job.encoded).root, kind: .job, of: identity, maximumLength: maximum)
    #expect(entry?.size == size)
  }

  @Test(arguments: [("", 0), ("1", 1), ("1,3-5,9-10", 6), ("5-1,x,-", 0)])
  func indexesThatHaveFailedForGoodNeedNoPermit(list: String, count: Int) throws {
    let job: JSONValue = ["status": ["failedIndexes": .string(list)]]
    let parsed = try QueuedJob(
      JSONDocument(parsing: job.encoded).root, isQueued: false, of: WatchedPods.identity)
    #expect(parsed.finishedCount == count)
  }

  @Test func aPodThatAnotherPodControlsQueuesByItself() async throws {
    let cluster = try ModelCluster(limit: 2)
    let executor = ModelPod("executor")
    executor.controllingPod = "driver"
    cluster.create(ModelPod("driver", seconds: 60))
    cluster.create(executor)
    try await expect(["driver", "executor"], within: 10, in: cluster)
  }

  // MARK: Keeping a turn

  @Test(arguments: [nil, 1])
  func aJobKeepsItsTurnBetweenTwoPods(limit: Int?) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.submit(ModelJob("first") { $0.completions = 2 }, ModelJob("second"))
    try await cluster.run(seconds: 4)
    cluster.deploy("standby")
    try await expect(["first", "first", "second", "standby"], within: 30, in: cluster)
  }

  @Test func evictionsDoNotMakeTwoIndexedJobsWaitForEachOther() async throws {
    let cluster = try ModelCluster(limit: 3)
    let (first, second) = (
      ModelJob.indexed("a", pods: 3, seconds: 30), ModelJob.indexed("b", pods: 2)
    )
    cluster.submit(first, second)
    try await cluster.run(seconds: 5)
    for pod in cluster.pods(of: first).prefix(2) { try await cluster.evict(pod) }
    try await cluster.run(seconds: 8)
    for pod in cluster.pods(of: second).prefix(1) { try await cluster.evict(pod) }
    try await expect(["a", "a", "a", "a", "a", "b", "b"], within: 80, in: cluster)
  }

  @Test func aJobWhosePodsCannotRunAnyMoreGivesWayButIsNotSuspended() async throws {
    let cluster = try ModelCluster(limit: 1)
    let first = ModelJob("first") { $0.seconds = 10 }
    cluster.submit(first, ModelJob("second"))
    try await cluster.run(seconds: 5)
    first.defect = .needsNode
    try await cluster.evict(cluster.holders[0])
    try await cluster.run(seconds: 29)
    #expect(cluster.starts == ["first"])
    try await expect(["first", "second"], within: 6, in: cluster)
    #expect(first.state == "started")
    cluster.hasLateNode = true
    try await expect(["first", "second", "first"], within: 10, in: cluster)
  }

  @Test func aJobInBackOffIsToldThatItsPodHasEnded() async throws {
    let cluster = try ModelCluster(limit: 1)
    let first = ModelJob("first") { $0.seconds = 10 }
    cluster.submit(first, ModelJob("second"))
    try await cluster.run(seconds: 5)
    first.failed = 2
    try await cluster.evict(cluster.holders[0])
    try await expect(["first", "second"], within: 36, in: cluster)
    let event = try #require(cluster.events.last { $0.pod.name == "first" })
    #expect(event.note.contains("Its last Pod has ended"))
  }

  // MARK: Entries that cannot start

  @Test func aPausedJobIsPassedAtOnceAndIsTold() async throws {
    let cluster = try ModelCluster(limit: 3)
    jobs("paused", defect: .paused, in: cluster)
    jobs("ordinary", in: cluster)
    try await expect(["ordinary"], within: 4, in: cluster)
    #expect(cluster.reasons(of: "paused") == ["Paused"])
  }

  @Test(arguments: [ModelJob.Defect.noServiceAccount, .unschedulable, .noVolume])
  func eachBrokenJobDelaysAnotherOnceAndIsSuspendedAgain(defect: ModelJob.Defect) async throws {
    let cluster = try ModelCluster(limit: nil)
    jobs("1", "2", "3", "4", "5", "6", defect: defect, in: cluster)
    cluster.submit(ModelJob("good") { $0.seconds = 30 }, ModelJob("next"))
    try await expect(["good"], within: 6 * 12 + 4, in: cluster)
    try await cluster.run(seconds: 2)
    #expect(cluster.jobs.filter { !$0.isSuspended }.map(\.name) == ["good"])
    try await expect(["good", "next"], within: 34, in: cluster)
    #expect(cluster.events.last { $0.pod.name == "1" }?.note.hasSuffix("\(defect)") == true)
    #expect(cluster.reasons(of: "next") == ["WaitingForLock"])
  }

  @Test func aJobWithAWrongImageIsSuspendedOnceItHasGivenWay() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("wrong", defect: .wrongImage, in: cluster)
    jobs("good", in: cluster)
    try await expect(["good"], within: 15, in: cluster)
    try await cluster.run(seconds: 2)
    #expect(cluster.pods(of: cluster.jobs[0]).isEmpty)
    let event = try #require(cluster.events.first { $0.reason == "CannotStart" })
    #expect(!event.note.contains("held by Pod wrong"))
  }

  @Test func onlyAKubeletThatRespondsGetsTimeToPullAnImage() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("lost", defect: .noKubelet, in: cluster)
    cluster.submit(ModelJob("slow") { $0.startSeconds = 60 }, ModelJob("last"))
    try await expect(["slow", "last"], within: 85, in: cluster)
  }

  @Test(arguments: [0.0, 25, 110], [0.0, 25, 110])
  func jobsKeepTheirOrderWhileKubernetesCatchesUp(scheduler: Double, kubelet: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.schedulerResumesAt = scheduler
    cluster.kubeletResumesAt = kubelet
    jobs("a", "b", "c", "d", in: cluster)
    try await expect(["a", "b", "c", "d"], within: 140, in: cluster)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1, 1, 1])
  }

  @Test(arguments: [(Double.infinity, 0.0), (0, .infinity)])
  func aJobThatKubernetesNeverSeesGivesWayAfterTwoMinutes(scheduler: Double, kubelet: Double)
    async throws
  {
    let cluster = try ModelCluster(limit: 1)
    cluster.schedulerResumesAt = scheduler
    cluster.kubeletResumesAt = kubelet
    jobs("first", "second", in: cluster)
    try await cluster.run(seconds: 125)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1])
    #expect(cluster.reasons(of: "first").contains("CannotStart"))
  }

  @Test(arguments: [1, 2], [3.0, 25, 140, 900])
  func jobsKeepTheirOrderWhileTheHookIsUnreachable(limit: Int, seconds: Double) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.webhookResumesAt = seconds
    jobs("a", "b", "c", "d", in: cluster)
    try await cluster.run(seconds: seconds - 1)
    #expect(cluster.jobs.allSatisfy { $0.resumptions == 0 })
    #expect(cluster.reasons(of: "d").last == "CannotStart")
    try await expect(["a", "b", "c", "d"], within: 40, in: cluster)
  }

  @Test(arguments: [1, 3])
  func jobsThatAreResumedJustBeforeAnOutageAreSuspendedAgain(limit: Int) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.controllerLag = 1
    jobs("a", "b", "c", "d", in: cluster)
    try await cluster.run(within: 5) { cluster.jobs[0].resumptions == 1 }
    cluster.webhookResumesAt = 100
    #expect(try await cluster.run(within: 6) { cluster.jobs.allSatisfy(\.isSuspended) })
    try await expect(["a", "b", "c", "d"], within: 140, in: cluster)
  }

  @Test(arguments: [1, 2])
  func jobsGetTheirPlacesBackIfAnOutageIsNoticedLate(limit: Int) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.controllerLag = 1
    let early = Array(["a", "b"].prefix(limit))
    for name in early { jobs(name, in: cluster) }
    try await cluster.run(within: 5) { cluster.jobs[0].resumptions == 1 }
    cluster.webhookResumesAt = 100
    try await cluster.run(seconds: 15)
    jobs("c", "d", in: cluster)
    try await expect(early + ["c", "d"], within: 140, in: cluster)
  }

  @Test func aJobWhoseSidecarIsCutOffByAnOutageIsSuspendedAgain() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("a", "b", in: cluster)
    try await cluster.run(within: 5) { !cluster.pods.isEmpty }
    (cluster.webhookResumesAt, cluster.sidecarsResumeAt) = (100, 100)
    #expect(try await cluster.run(within: 20) { cluster.pods.isEmpty })
    try await expect(["a", "b"], within: 120, in: cluster)
  }

  @Test func aNewLeaderReportsTheEndOfAnOutage() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.webhookResumesAt = 100
    jobs("a", in: cluster)
    try await cluster.run(seconds: 70)
    cluster.deploy("pod")
    try await cluster.run(seconds: 10)
    cluster.changeLeader()
    try await cluster.run(seconds: 40)
    #expect(cluster.reasons(of: "a").last == "HolderNeverEnds")
  }

  @Test func aJobThatCannotBeUpdatedDoesNotHideAnOutage() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.webhookResumesAt = 100
    jobs("refused", defect: .immutable, in: cluster)
    jobs("a", "b", "c", in: cluster)
    try await expect(["a", "b", "c"], within: 140, in: cluster)
  }

  @Test func anOutageIsForgottenIfNoJobCanConfirmIt() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.webhookResumesAt = 30
    jobs("a", in: cluster)
    try await cluster.run(seconds: 29)
    cluster.jobs[0].defect = .immutable
    #expect(try await cluster.run(within: 25) { cluster.reasons(of: "a").last == "CannotUpdate" })
  }

  @Test func theFailedChecksOfOneJobHoldUpNoOther() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.missedJob = "a"
    jobs("a", "b", "c", in: cluster)
    try await expect(["a", "b", "c"], within: 30, in: cluster)
  }

  @Test func aPodThatExistsGoesFirstWhileTheHookIsUnreachable() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(ModelJob("first") { $0.completions = 2 }, ModelJob("second"))
    try await cluster.run(within: 10) { !cluster.starts.isEmpty }
    cluster.deploy("pod", seconds: 5)
    cluster.webhookResumesAt = 100
    try await expect(["first", "pod", "first", "second"], within: 130, in: cluster)
  }

  @Test(arguments: [false, true])
  func aJobThatHasBegunKeepsItsTurnWhileTheHookIsUnreachable(isEvicted: Bool) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(ModelJob("first") { $0.completions = isEvicted ? 1 : 2 }, ModelJob("second"))
    try await cluster.run(within: 10) { !cluster.starts.isEmpty }
    if isEvicted { try await cluster.evict(cluster.pods[0]) }
    cluster.webhookResumesAt = 100
    try await expect(["first", "first", "second"], within: 130, in: cluster)
  }

  @Test func aRetryKeepsItsTurnWhileTheHookIsUnreachable() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("repaired", defect: .noServiceAccount, in: cluster)
    cluster.submit(ModelJob("long") { $0.seconds = 30 })
    try await cluster.run(seconds: 20)
    cluster.jobs[0].defect = nil
    cluster.webhookResumesAt = 100
    cluster.controllerLag = 1
    jobs("last", in: cluster)
    try await expect(["long", "repaired", "last"], within: 120, in: cluster)
    #expect(cluster.jobs[2].resumptions == 1)
  }

  @Test(arguments: [5.0, 200])
  func aBrokenJobGivesWayAsUsualAfterAnOutage(seconds: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.webhookResumesAt = seconds
    jobs("broken", defect: .noServiceAccount, in: cluster)
    jobs("good", in: cluster)
    // The next check is at most 10 seconds away.
    #expect(try await cluster.run(within: seconds + 10 + 15) { cluster.starts == ["good"] })
  }

  @Test(arguments: [false, true])
  func aJobGivesWayOnceItsNodeIsNotReady(hasStatus: Bool) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.kubeletResumesAt = hasStatus ? 0 : .infinity
    cluster.submit(ModelJob("first") { $0.startSeconds = .infinity }, ModelJob("second"))
    try await cluster.run(seconds: 50)
    #expect(cluster.jobs.map(\.resumptions) == [1, 0])
    cluster.isNodeReady = false
    try await cluster.run(seconds: 3)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1])
  }

  @Test(arguments: [ModelJob.Defect.noScheduler, .noKubelet])
  func aJobWithoutItsSchedulerOrNodeDelaysTheNextBriefly(defect: ModelJob.Defect) async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("broken", defect: defect, in: cluster)
    jobs("good", in: cluster)
    try await expect(["good"], within: 15, in: cluster)
  }

  @Test(arguments: [5.0, 10.5])
  func aJobThatTheOtherHookSuspendsAgainGetsNoSecondTurn(seconds: Double) async throws {
    let cluster = try ModelCluster(limit: nil)
    jobs("broken", defect: .unschedulable, in: cluster)
    cluster.submit(ModelJob("good") { ($0.startSeconds, $0.seconds) = (3, 30) })
    try await cluster.run(seconds: seconds + 1)
    let broken = cluster.jobs[0]
    broken.otherLabels = [HookIdentity.atLeastSemaphore(variant: nil).queueLabel: "waiting"]
    try cluster.merge(["spec": ["suspend": true]], into: "broken")
    try await expect(["good"], within: 7, in: cluster)
    #expect(broken.state == "waiting")
    #expect(cluster.jobs[1].resumptions == 1)
  }

  @Test func aWithdrawnPodThatHasEndedDoesNotKeepItsJobSuspended() async throws {
    let cluster = try ModelCluster(limit: 1)
    let job = ModelJob("job") { $0.completions = 2 }
    let ended = ModelPod("ended", of: job, phase: .succeeded)
    ended.condition = "withdrawn"
    cluster.submit(job)
    cluster.create(ended)
    try await expect(["job"], within: 5, in: cluster)
  }

  @Test func aJobWithAnOlderSidecarIsNotSuspended() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(ModelJob("old") { ($0.defect, $0.hasOldSidecar) = (.unschedulable, true) })
    cluster.submit(ModelJob("good") { $0.seconds = 30 })
    try await cluster.run(seconds: 30)
    #expect(cluster.starts == ["good"])
    #expect(!cluster.jobs[0].isSuspended)
  }

  @Test func aJobWhosePodHasLeftTheQueueIsNotSuspended() async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("first", defect: .unschedulable, in: cluster)
    try await cluster.run(seconds: 2)
    cluster.pods[0].isQueued = false
    cluster.touch(cluster.pods[0])
    cluster.submit(ModelJob("good") { $0.seconds = 30 })
    try await cluster.run(seconds: 30)
    #expect(cluster.starts == ["good"])
    #expect(!cluster.jobs[0].isSuspended)
  }

  @Test(arguments: [45.0, 120, 400])
  func theFirstPodStaysPendingUntilALateNodeComes(seconds: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    jobs("1", "2", "3", "4", "5", "6", "7", "8", defect: .needsNode, in: cluster)
    try await cluster.run(within: seconds) { cluster.pods.count > 2 }
    #expect(cluster.pods.count <= 2)
    #expect(cluster.pods.first?.job?.name == "1")
    cluster.hasLateNode = true
    try await expect((1...8).map(String.init), within: 60, in: cluster)
    #expect(cluster.jobs[0].resumptions == 1)
  }

  @Test func anUnschedulableGatedPodLetsTheNextGoFirst() async throws {
    let cluster = try ModelCluster(limit: 1)
    let huge = ModelPod("huge")
    huge.defect = .unschedulable
    cluster.create(huge)
    cluster.create(ModelPod("small"))
    try await expect(["small"], within: 14, in: cluster)
  }

  @Test func jobsThatMayNotBeUpdatedAreToldAndKeepTheirOrder() async throws {
    let cluster = try ModelCluster(limit: 1)
    let names = (1...12).map(String.init)
    for name in names { jobs(name, defect: .immutable, in: cluster) }
    jobs("allowed", in: cluster)
    try await expect(["allowed"], within: 10, in: cluster)
    #expect(names.allSatisfy { cluster.reasons(of: $0).last == "CannotUpdate" })
    for job in cluster.jobs { job.defect = nil }
    try await expect(["allowed"] + names, within: 100, in: cluster)
  }

  // MARK: Reports

  @Test func eachWaiterIsToldOnceWhoHoldsTheKeyAndIsCounted() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.deploy("holder", seconds: 20)
    try await cluster.run(seconds: 1)
    jobs("a", "b", in: cluster)
    try await cluster.run(seconds: 10.5)
    #expect(cluster.events.map(\.pod.name).sorted() == ["a", "b"])
    #expect(
      Set(cluster.events.map(\.note))
        == ["Queued for a permit for team/licence. The key is held by Pod holder."])
    #expect(cluster.gauges == ["key_waiting_entries": 2, "key_oldest_waiting_seconds": 10])
    try await expect(["holder", "a", "b"], within: 30, in: cluster)
    #expect(cluster.gauges == [:])
  }

  @Test func aFullQueueRefusesAJob() throws {
    let job = try JSONDocument(parsing: Array(#"{"metadata": {}, "spec": {}}"#.utf8)).root
    func admission(waiting: Int) -> QueueAdmission {
      QueueAdmission(identity: .exactlyOne(variant: nil), waitingCount: waiting, now: 0)
    }
    #expect(try admission(waiting: 4095).suspend(job) != nil)
    #expect(throws: PodRefusal.self) { try admission(waiting: 4096).suspend(job) }
  }
}
