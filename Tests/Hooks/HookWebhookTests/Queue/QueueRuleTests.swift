import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookStatus
@testable import HookAdmission
@testable import HookController
@testable import HookFacts

@Suite("Queue: whose turn it is")
struct QueueRuleTests {
  // MARK: Order

  @Test(arguments: [nil, 1, 2], [1.5, 15])
  func aJobKeepsItsTurnWhileItsKubeletIsLateWithAPodsEnd(limit: Int?, lag: Double) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.statusLag = lag
    let job = ModelJob("job") { $0.completions = 4 }
    job.parallelism = limit ?? 1
    cluster.submit(job)
    try await cluster.run(within: 10) { cluster.starts.count == job.parallelism }
    cluster.deploy("server")
    try await cluster.expect(["job", "job", "job", "job", "server"], within: 150)
  }

  @Test func aSuccessorThatIsDeletedBeforeItHasStartedIsReplacedFirstToo() async throws {
    let cluster = try ModelCluster(limit: nil)
    let first = cluster.deploy("db-1", of: ("StatefulSet", "db"))
    try await cluster.run(seconds: 3)
    cluster.submit("job")
    try await cluster.delete(first)
    // It has the lock, and its kubelet has yet to report that.
    let second = cluster.deploy("db-2", of: ("StatefulSet", "db"))
    try await cluster.run(within: 5) { second.phase == .acquired }
    cluster.hooks[0].leader.dueAt = .zero
    try await cluster.hooks[0].reconcile(in: cluster)
    #expect(second.phase == .acquired)
    try await cluster.delete(second)
    try await cluster.run(seconds: 10)
    #expect(cluster.jobs[0].resumptions == 0)
  }

  @Test(arguments: [nil, 1])
  func statusDoesNotListARunningJobAsAWaiter(limit: Int?) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.submit(ModelJob("first") { $0.completions = 3 }, ModelJob("next"))
    try await cluster.run(within: 10) { !cluster.starts.isEmpty }
    let record = try await cluster.hooks[0].read(cluster.time)
    #expect(record.waiters.map(\.pod).contains("job/first"))
    let waiters = cluster.hooks[0].state.queue[ModelCluster.key]
      .waiters(for: ModelCluster.key, after: record.waiters, holders: record.holders)
    #expect(waiters.map(\.pod) == ["job/next"])
  }

  @Test(arguments: [nil, 1])
  func jobsRunInOrderOfPriorityAndSubmission(limit: Int?) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.submit("d", "c", "b")
    cluster.submit(ModelJob("urgent") { $0.priorityClass = "urgent" })
    try await cluster.expect(["urgent", "d", "c", "b"], within: 30)
  }

  @Test func jobsGatedPodsAndPodsOnNodesTakeTurns() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.deploy("holder", seconds: 5)
    cluster.deploy("before", seconds: 1)
    try await cluster.run(seconds: 1)
    cluster.submit("job")
    try await cluster.run(seconds: 1)
    cluster.create(ModelPod("gated"))
    cluster.deploy("after", seconds: 1)
    try await cluster.expect(["holder", "before", "job", "after", "gated"], within: 40)
  }

  @Test func namespacesTakeTurnsAndPriorityAppliesWithinEach() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.hooks[0].setLimit(1)
    cluster.deploy("holder", seconds: 5)
    try await cluster.run(seconds: 1)
    cluster.submit("team1", "team2", "team3")
    for name in ["lab", "urgent"] {
      try await cluster.run(seconds: 1)
      cluster.submit(ModelJob(name) { ($0.namespace, $0.priorityClass) = ("lab", name) })
    }
    try await cluster.run(seconds: 2)
    let order = ["team1", "urgent", "team2", "lab", "team3"]
    let stored = try await cluster.hooks[0].read(cluster.time)
    #expect(
      cluster.hooks[0].state.queue[ModelCluster.key].waiters(
        for: ModelCluster.key, after: stored.waiters, holders: stored.holders
      ).map(\.podUID) == order)
    #expect(cluster.hooks[0].state.queue.waitingCount(in: "lab") == 2)
    #expect(
      cluster.events.filter { $0.pod.name == "lab" }.map(\.note)
        == ["Queued for a permit for team/licence. The key is held in other namespaces."])
    try await cluster.expect(["holder"] + order, within: 60)
  }

  @Test func namespacesThatCouldNotFitTakeTurnsByTheirFirstSubmission() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.hooks[0].setLimit(1)
    let server = cluster.deploy("server")
    for name in ["team", "lab"] {
      try await cluster.run(seconds: 1)
      cluster.submit(ModelJob(name) { $0.namespace = name })
    }
    try await cluster.run(seconds: 2)
    // It ends like a Pod that is terminating.
    server.work = 3
    cluster.touch(server)
    try await cluster.expect(["server", "team", "lab"], within: 30)
  }

  @Test func aNewLeaderKeepsThePermitOfAJobThatIsStarting() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit("a", "b")
    for _ in 1...10 {
      try await cluster.run(seconds: 0.5)
      cluster.changeLeader()
    }
    try await cluster.expect(["a", "b"], within: 20)
    #expect(cluster.jobs.map(\.resumptions) == [1, 1])
  }

  @Test func aDeletedJobLeavesNoPlaceBehind() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit("job", defect: .noServiceAccount)
    try await cluster.run(seconds: 2)
    try await cluster.delete(cluster.jobs[0])
    cluster.deploy("other")
    try await cluster.expect(["other"], within: 1)
  }

  // MARK: Indexed Jobs

  @Test func anIndexedJobKeepsFreePermitsUntilItHasEnough() async throws {
    let cluster = try ModelCluster(limit: 2)
    cluster.deploy("holder", seconds: 20)
    try await cluster.run(seconds: 1)
    cluster.submit(.indexed("gang", pods: 2), ModelJob("small"))
    try await cluster.run(seconds: 1)
    cluster.deploy("late", seconds: 1)
    try await cluster.expect(["holder", "gang", "gang", "late", "small"], within: 40)
  }

  @Test func aHugeJobHasBoundedPlacesAndStillWaitsForAllItsPermits() async throws {
    let cluster = try ModelCluster(limit: 150)
    cluster.deploy("holder", seconds: 100)
    try await cluster.run(seconds: 1)
    cluster.submit(.indexed("gang", pods: 150))
    try await cluster.run(seconds: 1)
    #expect(cluster.jobs[0].isSuspended)
    let record = try await cluster.hooks[0].read(cluster.time)
    #expect(record.waiters.count == 51)
  }

  @Test(arguments: [true, false])
  func anEntryThatCannotFitBesideADeploymentKeepsNoPermitAndIsTold(isIndexed: Bool) async throws {
    let cluster = try ModelCluster(limit: 2)
    let server = cluster.deploy("server")
    try await cluster.run(seconds: 1)
    let large = isIndexed ? ModelJob.indexed("large", pods: 2) : ModelJob("large") { $0.length = 1 }
    cluster.submit(large, ModelJob("small"))
    try await cluster.expect(["server", "small"], within: 5)
    #expect(cluster.reasons(of: "large") == ["HolderNeverEnds"])
    try await cluster.delete(server)
    #expect(try await cluster.run(within: 20) { large.isComplete })
  }

  @Test func anIndexedJobThatExceedsTheLimitRunsInPartsAndIsTold() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(.indexed("large", pods: 2))
    try await cluster.expect(["large", "large"], within: 15)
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
    let indexed = ModelJob.indexed("job", pods: 200)
    indexed.metadata.labels[identity.queueLabel] = "waiting"
    let job = indexed.json(annotations: annotations)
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
    executor.owner = ("Pod", "driver")
    cluster.create(ModelPod("driver", seconds: 60))
    cluster.create(executor)
    try await cluster.expect(["driver", "executor"], within: 10)
  }

  // MARK: Keeping a turn

  @Test(arguments: [nil, 1], [false, true])
  func aJobKeepsItsTurnBetweenTwoPods(limit: Int?, isEtcd: Bool) async throws {
    let cluster = try ModelCluster(limit: limit)
    cluster.ignoresArrivals = isEtcd
    cluster.submit(ModelJob("first") { $0.completions = 2 }, ModelJob("second"))
    try await cluster.run(seconds: 4)
    cluster.deploy("standby")
    try await cluster.expect(["first", "first", "second", "standby"], within: 30)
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
    try await cluster.expect(["a", "a", "a", "a", "a", "b", "b"], within: 80)
  }

  @Test func aJobThatItsOwnerSuspendsLosesItsTurnAndTakesNobodysWhenItReturns() async throws {
    let cluster = try ModelCluster(limit: nil)
    let first = ModelJob("first") { $0.startTimeout = 10 }
    first.seconds = 10
    cluster.submit(first, ModelJob("long") { $0.completions = 10 }, ModelJob("last"))
    try await cluster.run(seconds: 5)
    cluster.suspend(first, true)
    try await cluster.run(seconds: 5)
    cluster.suspend(first, false)
    try await cluster.run(within: 120) { cluster.starts.count == 13 }
    #expect(cluster.starts == ["first"] + Array(repeating: "long", count: 10) + ["first", "last"])
  }

  @Test(arguments: [0.0, 5])
  func aJobThatGetsKueuesLabelIsLeftToKueue(delay: Double) async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit(ModelJob("holder") { $0.seconds = 30 }, ModelJob("job"))
    try await cluster.run(seconds: delay)
    cluster.jobs[1].metadata.labels["kueue.x-k8s.io/queue-name"] = "default"
    cluster.suspend(cluster.jobs[1], false)
    try await cluster.run(seconds: 45)
    #expect(cluster.starts == ["holder", "job"])
    #expect(cluster.writes["job"] == 1)
    #expect(cluster.jobs[1].state == nil)
  }

  // MARK: Holders that are replaced

  @Test(arguments: [nil, 1], [("StatefulSet", "db"), ("ReplicaSet", "web-1")])
  func aHoldersSuccessorGoesFirst(limit: Int?, owner: (String, String)) async throws {
    let cluster = try ModelCluster(limit: limit)
    let old = cluster.deploy("old", of: owner)
    try await cluster.run(seconds: 2)
    cluster.submit("job")
    try await cluster.run(seconds: 2)
    cluster.isExpectingSuccessor = true
    cluster.changeLeader(taking: 3)
    try await cluster.delete(old)
    try await cluster.run(seconds: 60)
    // A waiter in the store would make admission refuse the successor.
    #expect(try await cluster.hooks[0].read(cluster.time).waiters.isEmpty)
    let new = cluster.deploy("new", of: owner)
    try await cluster.expect(["old", "new"], within: 3)
    cluster.isExpectingSuccessor = false
    cluster.replicas = 0
    try await cluster.delete(new)
    try await cluster.expect(["old", "new", "job"], within: 5)
  }

  @Test func aWorkloadThatIsScaledUpAgainWaitsForTheJobsTurn() async throws {
    let cluster = try ModelCluster(limit: nil)
    let old = cluster.deploy("old", of: ("StatefulSet", "db"))
    try await cluster.run(seconds: 2)
    cluster.submit(ModelJob("job") { $0.startSeconds = 20 })
    cluster.replicas = 0
    try await cluster.delete(old)
    try await cluster.run(seconds: 5)
    cluster.replicas = 1
    cluster.deploy("new", of: ("StatefulSet", "db"))
    try await cluster.expect(["old", "job", "new"], within: 40)
  }

  @Test func aSuccessorThatNeverComesCostsOneTimeout() async throws {
    let cluster = try ModelCluster(limit: nil)
    let old = cluster.deploy("old", of: ("StatefulSet", "db"))
    try await cluster.run(seconds: 2)
    cluster.submit("job")
    cluster.isExpectingSuccessor = true
    try await cluster.delete(old)
    try await cluster.run(seconds: 299)
    cluster.isExpectingSuccessor = false
    #expect(cluster.starts == ["old"])
    try await cluster.expect(["old", "job"], within: 20)
  }

  // MARK: Entries that are skipped

  @Test func aPausedJobIsPassedAtOnceAndIsTold() async throws {
    let cluster = try ModelCluster(limit: 3)
    cluster.submit("paused", defect: .paused)
    cluster.submit("ordinary")
    try await cluster.expect(["ordinary"], within: 4)
    #expect(cluster.reasons(of: "paused") == ["Paused"])
  }

  @Test func aPassingErrorOfTheAPIServerKeepsTheOrder() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.submit("first", "second")
    cluster.jobs[0].refusesUpdates = true
    try await cluster.run(seconds: 1.5)
    cluster.jobs[0].refusesUpdates = false
    try await cluster.expect(["first", "second"], within: 15)
  }

  @Test func jobsThatMayNotBeUpdatedAreToldAndKeepTheirOrder() async throws {
    let cluster = try ModelCluster(limit: 1)
    let names = (1...12).map(String.init)
    for name in names { cluster.submit(name, defect: .immutable) }
    cluster.submit("allowed")
    try await cluster.expect(["allowed"], within: 15)
    #expect(names.allSatisfy { cluster.reasons(of: $0).last == "CannotUpdate" })
    for job in cluster.jobs { job.defect = nil }
    try await cluster.expect(["allowed"] + names, within: 100)
  }

  // MARK: Reports

  @Test func eachWaiterIsToldOnceWhoHoldsTheKeyAndIsCounted() async throws {
    let cluster = try ModelCluster(limit: 1)
    cluster.deploy("holder", seconds: 25)
    try await cluster.run(seconds: 1)
    cluster.submit("a", "b")
    try await cluster.run(seconds: 10.5)
    #expect(cluster.events.map(\.pod.name).sorted() == ["a", "b"])
    #expect(
      Set(cluster.events.map(\.note))
        == ["Queued for a permit for team/licence. The key is held by Pod holder."])
    #expect(cluster.hooks[0].gauges["key_waiting_entries"] == 2)
    #expect(
      try await cluster.run(within: 10) {
        cluster.hooks[0].gauges["key_oldest_waiting_seconds"] ?? 0 >= 15
      })
    try await cluster.expect(["holder", "a", "b"], within: 30)
    #expect(cluster.hooks[0].gauges == [:])
  }

  @Test(
    arguments: [
      (["60"], 60), (["60", "900"], 900), (["60", "0"], nil), (["x"], 300), (["-1", "86401"], 300),
      ([], 300),
    ] as [([String], Int?)])
  func theLongestStartTimeoutOfAJobsHooksApplies(values: [String], expected: Int?) throws {
    let hooks = [HookIdentity.exactlyOne(variant: nil), .atLeastSemaphore(variant: nil)]
    let job = ModelJob("job")
    var annotations: JSONValue = [hooks[0].guardAnnotation: "true", hooks[0].keyAnnotation: "k"]
    for hook in hooks { job.metadata.labels[hook.queueLabel] = "waiting" }
    for (hook, value) in zip(hooks, values) {
      annotations[hook.startTimeoutAnnotation] = .string(value)
    }
    let node = try JSONDocument(parsing: job.json(annotations: annotations).encoded).root
    #expect(try #require(try QueueEntry(node, kind: .job, of: hooks[0])).startTimeout == expected)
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
