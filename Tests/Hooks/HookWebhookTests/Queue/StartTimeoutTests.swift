import Coordination
import Core
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Queue: Jobs that start slowly, or never")
struct StartTimeoutTests {
  // MARK: Within the timeout

  @Test(arguments: [ModelJob.Placement.preemption, .newNode])
  func aJobThatWaitsForANodeRunsOnABusyKey(placement: ModelJob.Placement) async throws {
    let cluster = try ModelCluster(limit: nil)
    let job = ModelJob("slow") { $0.placement = placement }
    cluster.submit(job)
    #expect(try await cluster.runBusy(within: 240) { job.isComplete })
    #expect(cluster.preemptors.count == (placement == .preemption ? 1 : 0))
  }

  @Test(arguments: [nil, 1], [25.0, 280])
  func aLateSecretDoesNotChangeTheOrder(limit: Int?, seconds: Double) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.submit("1", defect: .noVolume)
    cluster.submit("2", "3")
    try await cluster.run(seconds: seconds)
    cluster.repair(cluster.jobs[0])
    try await cluster.expect(["1", "2", "3"], within: 30)
  }

  @Test(arguments: [2.0, 20], [250.0, 86_400, -20])
  func aJumpOfTheLeadersClockDoesNotShortenATimeout(after: Double, jump: Double) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .noVolume)
    cluster.submit("next")
    try await cluster.run(seconds: after)
    cluster.clockSkew = jump
    try await cluster.run(seconds: 100)
    cluster.changeLeader()
    try await cluster.run(seconds: 195 - after)
    #expect(cluster.starts.isEmpty)
    #expect(try await cluster.run(within: 40) { cluster.starts == ["next"] })
  }

  @Test(arguments: [600.0, 86_400], [false, true])
  func timesFromAClockThatWasAheadKeepNoJobWaiting(skew: Double, hasRun: Bool) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.clockSkew = skew
    let first = ModelJob("first") { $0.startTimeout = 20 }
    first.crashes = hasRun ? 3 : 0
    first.defect = hasRun ? nil : .noVolume
    cluster.submit(first, ModelJob("second"))
    #expect(try await cluster.run(within: 100) { cluster.starts.contains("second") })
    cluster.clockSkew = 0
    if !hasRun {
      #expect(try await cluster.run(within: 30) { first.resumptions == 2 })
      cluster.submit("third")
      #expect(try await cluster.run(within: 35) { cluster.starts.contains("third") })
      cluster.repair(first)
    }
    // The back-offs after its crashes take 70 seconds.
    #expect(try await cluster.run(within: 120) { first.isComplete })
  }

  @Test func brokenJobsFailByTheirDeadlines() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("1", "2", "3", defect: .noServiceAccount)
    let broken = cluster.jobs
    for job in broken { job.deadline = 30 }
    #expect(try await cluster.runBusy(within: 110) { broken.allSatisfy(\.hasExpired) })
  }

  @Test(arguments: [nil, 1], [false, true])
  func aCrashingJobKeepsTheKeyBetweenItsTries(limit: Int?, restartsInPlace: Bool) async throws {
    let cluster = try ModelCluster(limit: limit)
    let job = ModelJob("crash") { $0.crashes = 5 }
    job.restartsInPlace = restartsInPlace
    cluster.submit(job, ModelJob("next"))
    try await cluster.expect(Array(repeating: "crash", count: 6) + ["next"], within: 400)
    #expect(cluster.reasons(of: "crash").contains("CannotStart"))
  }

  @Test(arguments: [0.0, 25, 110], [0.0, 25, 110])
  func jobsKeepTheirOrderWhileKubernetesCatchesUp(scheduler: Double, kubelet: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.schedulerResumesAt = scheduler
    cluster.kubeletResumesAt = kubelet
    cluster.submit("a", "b", "c", "d")
    try await cluster.expect(["a", "b", "c", "d"], within: 140)
  }

  @Test(arguments: [3.0, 25, 280])
  func jobsKeepTheirOrderWhileTheHookIsUnreachable(seconds: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.webhookResumesAt = seconds
    cluster.submit("a", "b", "c", "d")
    try await cluster.expect(["a", "b", "c", "d"], within: seconds + 40)
  }

  @Test(arguments: [nil, 0])
  func aJobGivesWayOnlyToSomeoneAndOnlyWithATimeout(timeout: Int?) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("first", defect: .unschedulable, timeout: timeout)
    if timeout == 0 { cluster.submit("second") }
    try await cluster.run(seconds: 4000)
    cluster.repair(cluster.jobs[0])
    try await cluster.expect(["first"], within: 10)
    #expect(cluster.jobs[0].resumptions == 1)
  }

  // MARK: Giving way

  @Test(arguments: [nil, 1, 3], [ModelJob.Defect.wrongImage, .noVolume, .unschedulable])
  func aJobThatHasGivenWayKeepsNoQuota(limit: Int?, defect: ModelJob.Defect) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.quota = 1
    cluster.submit("broken", defect: defect)
    cluster.submit("good")
    try await cluster.expect(["good"], within: 320)
    #expect(cluster.jobs[1].resumptions == 1)
  }

  @Test(arguments: ModelJob.Defect.hidden)
  func eachBrokenJobCostsOneTimeoutAndIsTold(defect: ModelJob.Defect) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("1", "2", "3", defect: defect, timeout: 60)
    cluster.submit(ModelJob("good") { $0.seconds = 30 }, ModelJob("next"))
    try await cluster.expect(["good"], within: 3 * 65 + 10)
    try await cluster.run(seconds: 5)
    #expect(cluster.jobs.filter { !$0.isSuspended }.map(\.name) == ["good"])
    try await cluster.expect(["good", "next"], within: 34)
    #expect(cluster.reasons(of: "1") == (defect.isReported ? ["CannotStart"] : []) + ["Requeued"])
    #expect(cluster.reasons(of: "next") == ["WaitingForLock"])
  }

  @Test func theWarningHasTheReasonAndTheTimeAndWaitersLearnWhoseTurnItIs() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .noServiceAccount)
    cluster.submit("next")
    let time = RFC3339Timestamp.text(unixMilliseconds: cluster.time.unixMilliseconds + 300_500)
    try await cluster.run(seconds: 30)
    #expect(
      cluster.events.map(\.note) == [
        "Queued for a lock for team/licence. The key is held by Job broken.",
        "noServiceAccount. It gives way at \(time.prefix(19))Z if others wait.",
      ])
  }

  @Test func aSidecarThatStaysSilentForTwoChecksIsReported() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .cutOff)
    try await cluster.run(seconds: 12)
    #expect(cluster.reasons(of: "broken") == [])
    try await cluster.run(seconds: 18)
    #expect(cluster.reasons(of: "broken") == ["CannotStart"])
    #expect(cluster.events.last?.note.contains("cannot reach the store") == true)
  }

  @Test func aJobThatGivesWayBeforeItsFirstCheckIsStillToldWhy() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .noServiceAccount, timeout: 2)
    cluster.submit(ModelJob("next") { $0.seconds = 30 })
    try await cluster.run(seconds: 10)
    #expect(cluster.reasons(of: "broken").contains("CannotStart"))
  }

  @Test(arguments: [17.0, 19.5, 21, 27, 45])
  func aCauseThatIsReportedAsTheTimeoutEndsIsStillRepeated(reportedAt: Double) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .noKubelet, timeout: 20)
    cluster.submit(ModelJob("next") { $0.seconds = 90 })
    try await cluster.run(seconds: reportedAt)
    cluster.lateWarning = "the pull has failed"
    try await cluster.run(seconds: 30)
    #expect(cluster.events.count { $0.note.contains("the pull has failed") } == 1)
  }

  @Test func aListOfEventsThatHangsDelaysNoHandover() async throws {
    var times: [Double] = []
    for isHanging in [false, true] {
      let cluster = try ModelCluster(limit: nil)
      cluster.isEventListHanging = isHanging
      cluster.submit("broken", defect: .noVolume, timeout: 20)
      cluster.submit("next")
      try await cluster.expect(["next"], within: 29)
      times.append(cluster.now)
    }
    #expect(times[0] == times[1])
  }

  @Test func aJobGivesWayToARefusedPodAndIsNotTriedWhileThatWaits() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("broken", defect: .noVolume, timeout: 30)
    cluster.isPodRefused = true
    try await cluster.run(seconds: 100)
    #expect(cluster.jobs[0].isSuspended)
    #expect(try await cluster.hooks[0].read(cluster.time).waiters.isEmpty)
    cluster.isPodRefused = false
    #expect(try await cluster.run(within: 10) { cluster.jobs[0].resumptions == 2 })
  }

  @Test(arguments: [false, true])
  func aJobThatHasRunOnlyLosesItsTurnAndTakesNoQuota(restartsInPlace: Bool) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.quota = restartsInPlace ? 2 : 1
    let job = ModelJob("crash") { $0.crashes = 3 }
    job.restartsInPlace = restartsInPlace
    job.startTimeout = 30
    cluster.submit(job)
    for name in ["a", "b", "c"] { cluster.submit(ModelJob(name) { $0.seconds = 20 }) }
    try await cluster.expect(["crash", "crash", "crash", "a", "b", "c", "crash"], within: 200)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1, 1, 1])
  }

  @Test func aGatedPodThatHasTheQuotaGoesBeforeTheJobThatLacksIt() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.quota = 1
    cluster.submit("a", "b")
    cluster.create(ModelPod("pod", seconds: 400))
    try await cluster.run(seconds: 500)
    #expect(cluster.starts == ["pod", "a", "b"])
    #expect(cluster.jobs.map(\.resumptions) == [1, 1])
  }

  /// The gang's first Pod waits for its second, that for the quota of the crashing Job's Pod, and that for a
  /// permit. No Pod may be interrupted, so they would wait for ever if the gang kept both permits.
  @Test func anIndexedJobLendsAPermitToTheRequeuedJobThatHasItsQuota() async throws {
    let cluster = try ModelCluster(limit: 2)
    cluster.quota = 2
    let crashing = ModelJob("crash") { $0.crashes = 3 }
    crashing.restartsInPlace = true
    crashing.startTimeout = 30
    cluster.submit(crashing, .indexed("gang", pods: 2))
    #expect(try await cluster.run(within: 200) { cluster.jobs.allSatisfy(\.isComplete) })
    #expect(cluster.checker.violation == nil)
  }

  @Test func aGatedPodGivesWayAndRunsOnceItCan() async throws {
    let cluster = try ModelCluster(limit: 1)
    let pod = ModelPod("late")
    pod.ownDefect = .wrongImage
    pod.startTimeout = 30
    cluster.create(pod)
    cluster.create(ModelPod("next", seconds: 20))
    try await cluster.expect(["next"], within: 45)
    pod.ownDefect = nil
    cluster.touch(pod)
    cluster.submit("job")
    try await cluster.expect(["next", "job", "late"], within: 70)
  }

  @Test func aJobWhosePodHasLeftTheQueueIsNotSuspended() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit("first", defect: .unschedulable, timeout: 10)
    try await cluster.run(seconds: 2)
    cluster.pods[0].metadata.labels[cluster.hooks[0].identity.queueLabel] = nil
    cluster.touch(cluster.pods[0])
    cluster.submit(ModelJob("good") { $0.seconds = 30 })
    try await cluster.run(seconds: 30)
    #expect(cluster.starts == ["good"])
    #expect(!cluster.jobs[0].isSuspended)
  }

  @Test func aJobThatCannotBeUpdatedAnyMoreStillGivesWay() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("first", defect: .noServiceAccount, timeout: 20)
    cluster.submit("a", "b", "c", "d", "e")
    try await cluster.run(seconds: 2)
    cluster.jobs[0].refusesUpdates = true
    try await cluster.run(seconds: 65)
    #expect(cluster.starts == ["a", "b", "c", "d", "e"])
    #expect(cluster.reasons(of: "first").contains("CannotUpdate"))
  }

  // MARK: After giving way

  @Test func requeuedJobsTakeTurnsAndGoBehindANewJobWhateverTheirPriority() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("1", "2", "3", defect: .noVolume, timeout: 30)
    cluster.jobs[0].priorityClass = "urgent"
    try await cluster.run(within: 400) { cluster.jobs[2].resumptions == 3 }
    #expect(cluster.jobs.map(\.resumptions) == [3, 3, 3])
    cluster.changeLeader(taking: 5)
    cluster.submit("new", "newer")
    try await cluster.expect(["new", "newer"], within: 45)
  }

  @Test(arguments: [1, 3])
  func oneRequeuedJobIsTriedEachHourOnABusyKey(limit: Int) async throws {
    let cluster = try ModelCluster(limit: limit)
    let broken = [ModelJob("broken"), .indexed("repaired", pods: limit)]
    for job in broken {
      job.defect = .noVolume
      job.startTimeout = 30
      cluster.submit(job)
    }
    try await cluster.runBusy(within: 3500, jobSeconds: 100) { false }
    #expect(broken.map(\.resumptions) == [1, 1])
    cluster.repair(broken[1])
    cluster.changeLeader()
    try await cluster.runBusy(within: 3600, jobSeconds: 100) { false }
    #expect(broken.map(\.resumptions) == [2, 1])
    #expect(try await cluster.runBusy(within: 700, jobSeconds: 100) { broken[1].isComplete })
    #expect(cluster.checker.violation == nil)
  }

  @Test func nothingStaysFreeForARequeuedIndexedJob() async throws {
    let cluster = try ModelCluster(limit: 2)
    let gang = ModelJob.indexed("gang", pods: 2)
    gang.defect = .noVolume
    gang.startTimeout = 10
    cluster.submit(gang, ModelJob("long") { $0.seconds = 100 })
    try await cluster.run(seconds: 40)
    #expect(try await cluster.hooks[0].read(cluster.time).waiters.isEmpty)
    cluster.submit("small")
    try await cluster.expect(["long", "small"], within: 5)
  }

  /// Without a second timeout, each of its tries would begin and end just after one of a broken Job.
  @Test(arguments: 1...4)
  func aJobThatHasCrashedGetsTheQuotaAmongBrokenJobs(brokenCount: Int) async throws {
    let cluster = try ModelCluster(limit: 2)
    cluster.quota = 1
    cluster.controllerLag = 3
    let job = ModelJob("crash") { $0.crashes = 5 }
    job.startTimeout = 60
    cluster.submit(job)
    for number in 0..<brokenCount {
      cluster.submit(
        "broken\(number)", defect: number == 1 ? .noServiceAccount : .noScheduler, timeout: 60)
    }
    #expect(try await cluster.run(within: 3000) { job.isComplete })
  }

  @Test func anOwnerCanRestoreAJobsPlace() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("first", defect: .noVolume, timeout: 10)
    cluster.submit(ModelJob("long") { $0.seconds = 30 }, ModelJob("last"))
    try await cluster.run(seconds: 25)
    cluster.jobs[0].metadata.annotations[ModelMetadata.requeuedAt] = nil
    cluster.repair(cluster.jobs[0])
    try await cluster.run(seconds: 40)
    #expect(cluster.starts == ["long", "first", "last"])
  }

  @Test(arguments: [0.0, 1, 2, 6])
  func aPlaceCanBeRestoredAtAnyTimeAfterTheJobHasGivenWay(delay: Double) async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("first", defect: .wrongImage, timeout: 20)
    cluster.submit(ModelJob("long") { $0.seconds = 8 }, ModelJob("last"))
    let job = cluster.jobs[0]
    try await cluster.run(within: 30) { cluster.jobs[1].resumptions == 1 }
    try await cluster.run(seconds: delay)
    job.metadata.annotations[ModelMetadata.requeuedAt] = nil
    cluster.repair(job)
    try await cluster.run(seconds: 60)
    #expect(cluster.starts == ["long", "first", "last"])
  }

  @Test func restoringAJobsPlaceDuringItsTryRestartsItsTimeout() async throws {
    let cluster = try ModelCluster(limit: nil)
    cluster.submit("first", defect: .noServiceAccount, timeout: 20)
    cluster.submit("second")
    try await cluster.run(seconds: 100)
    cluster.jobs[0].metadata.annotations[ModelMetadata.requeuedAt] = nil
    cluster.repair(cluster.jobs[0])
    cluster.submit("third")
    try await cluster.run(seconds: 20)
    #expect(cluster.starts == ["second", "first", "third"])
  }

  // MARK: Both hooks

  @Test func aJobKeepsItsLockWithoutATimeoutWhileItWaitsForItsPermit() async throws {
    let cluster = try ModelCluster(limit: 1, hasLock: true)
    let holder = ModelJob("holder") { $0.hooks = [cluster.hooks[1]] }
    holder.seconds = 200
    cluster.submit(holder)
    cluster.submit("both", timeout: 20)
    cluster.submit(ModelJob("lock") { $0.hooks = [cluster.hooks[0]] })
    try await cluster.expect(["holder", "both", "lock"], within: 230)
  }

  @Test func aJobThatCanNeverGetItsPermitDoesNotKeepItsLock() async throws {
    let cluster = try ModelCluster(limit: 1, hasLock: true)
    let server = cluster.deploy("server")
    server.hooks = [cluster.hooks[1]]
    try await cluster.run(seconds: 2)
    cluster.submit(ModelJob("both"), ModelJob("lock") { $0.hooks = [cluster.hooks[0]] })
    try await cluster.expect(["server", "lock"], within: 8)
    try await cluster.delete(server)
    try await cluster.expect(["server", "lock", "both"], within: 15)
  }

  @Test func aRepairedJobRunsWhileOtherJobsKeepBothKeysBusy() async throws {
    let cluster = try ModelCluster(limit: 1, hasLock: true)
    cluster.submit("both", defect: .noVolume, timeout: 30)
    try await cluster.run(seconds: 5)
    for number in 0..<16 {
      cluster.submit(ModelJob("busy\(number)") { $0.hooks = [cluster.hooks[number % 2]] })
      cluster.jobs.last?.seconds = number.isMultiple(of: 2) ? 1000 : 1170
    }
    try await cluster.run(seconds: 60)
    cluster.repair(cluster.jobs[0])
    #expect(try await cluster.run(within: 3600 + 1000 + 1170) { cluster.jobs[0].isComplete })
    #expect(cluster.checker.violation == nil)
  }

  @Test(arguments: [0, 1], ModelJob.Defect.hidden)
  func aJobGivesUpBothKeysTogether(wanted: Int, defect: ModelJob.Defect) async throws {
    let cluster = try ModelCluster(limit: 1, hasLock: true)
    cluster.submit("both", defect: defect, timeout: 30)
    try await cluster.run(seconds: 5)
    cluster.submit(ModelJob("one") { $0.hooks = [cluster.hooks[wanted]] })
    cluster.jobs[1].seconds = 20
    #expect(try await cluster.run(within: 40) { cluster.jobs[0].isSuspended })
    cluster.submit(ModelJob("other") { $0.hooks = [cluster.hooks[1 - wanted]] })
    try await cluster.run(seconds: 8)
    #expect(Set(cluster.starts) == ["one", "other"])
    cluster.repair(cluster.jobs[0])
    #expect(try await cluster.run(within: 60) { cluster.jobs[0].isComplete })
    #expect(cluster.checker.violation == nil)
  }
}
