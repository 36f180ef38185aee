import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookStatus
@testable import HookWebhook

@Suite("Queue: whose turn it is")
struct QueueControllerTests {
  /// A queue in which the Pod `holder` has the only permit.
  private func full() async throws -> QueueFixture {
    let fixture = QueueFixture(length: 1)
    try #require(try await fixture.acquire("holder"))
    return fixture
  }

  /// Gives a Job two Pods that start together.
  private static func makeIndexed(_ job: inout JSONValue) {
    job["spec"]?["completionMode"] = "Indexed"
    job["spec"]?["parallelism"] = 2
    job["spec"]?["completions"] = 2
  }

  @Test func jobsAreResumedInOrderAsPermitsBecomeFree() async throws {
    let fixture = QueueFixture(length: 2)
    for name in ["d", "c", "b", "a"] { try fixture.submitJob(name) }
    try await fixture.settle()
    #expect(fixture.admitted == ["d", "c"])
    try await fixture.start("c")
    try await fixture.start("d")
    try await fixture.settle(seconds: 200)
    #expect(fixture.admitted == ["d", "c", "c0", "d0"])
    try await fixture.finish("c0")
    #expect(fixture.admitted.dropFirst(4) == ["b"])
  }

  @Test func aHigherPriorityGoesFirst() async throws {
    let fixture = try await full()
    let urgent = try JSONDocument(parsing: Array(#"{"value": 10}"#.utf8)).root
    fixture.queue.setPriorityClass("urgent", to: try PriorityClass(urgent))
    try fixture.submitJob("early")
    try await fixture.settle()
    try fixture.submitJob("late") {
      $0["spec"]?["template"]?["spec"] = ["priorityClassName": "urgent"]
    }
    try await fixture.finish("holder")
    #expect(fixture.admitted == ["late"])
  }

  @Test func jobsGatedPodsAndPodsOnNodesTakeTurns() async throws {
    let fixture = try await full()
    try await fixture.acquire("before")
    try fixture.submitJob("job")
    try fixture.createPod("gated")
    try await fixture.settle()
    try await fixture.acquire("after")
    try await fixture.finish("holder")
    #expect(fixture.admitted == [])
    #expect(try await fixture.acquire("before"))
    try await fixture.finish("before")
    #expect(try await !fixture.acquire("after"))
    try await fixture.start("job")
    try await fixture.finish("job0")
    #expect(try await fixture.acquire("after"))
    try await fixture.finish("after")
    #expect(fixture.admitted == ["job", "job0", "gated"])
  }

  @Test(arguments: [(0, ["gang"]), (1, [])] as [(Int, [String])])
  func aHugeJobHasBoundedPlacesAndStillWaitsForAllItsPermits(holders: Int, admitted: [String])
    async throws
  {
    let fixture = QueueFixture(length: 150)
    if holders > 0 { try await fixture.acquire("holder") }
    try fixture.submitJob("gang") {
      Self.makeIndexed(&$0)
      $0["spec"]?["parallelism"] = 150
      $0["spec"]?["completions"] = 150
    }
    try await fixture.settle()
    #expect(fixture.admitted == admitted)
    #expect(try await fixture.permits.counts(QueueFixture.key, deadline: .zero).waiting == 100)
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
    let job: JSONValue = [
      "metadata": ["name": "job"],
      "spec": [
        "completionMode": "Indexed", "parallelism": 200, "completions": 200,
        "template": ["metadata": ["annotations": annotations]],
      ],
    ]
    let entry = try QueueEntry(
      JSONDocument(parsing: job.encoded).root, kind: .job, of: identity, maximumLength: maximum)
    #expect(entry?.size == size)
  }

  @Test func anIndexedJobTakesItsPermitsTogether() async throws {
    let fixture = QueueFixture(length: 2)
    try await fixture.acquire("holder")
    try fixture.submitJob("gang") {
      Self.makeIndexed(&$0)
    }
    try fixture.submitJob("small")
    try await fixture.settle(seconds: 20)
    #expect(fixture.admitted == [])
    try await fixture.finish("holder")
    try await fixture.start("gang")
    try fixture.createPod("gang1", of: "gang")
    try await fixture.settle()
    #expect(fixture.admitted == ["gang", "gang0", "gang1"])
  }

  @Test(arguments: [true, false])
  func anEntryThatCannotFitBesideADeploymentKeepsNoPermit(isIndexed: Bool) async throws {
    let fixture = QueueFixture(length: 2)
    fixture.permanent.update { $0 = ["server", "surge"] }
    try await fixture.acquire("server")
    let length = HookIdentity.atLeastSemaphore(variant: nil).lengthAnnotation
    try fixture.submitJob("large") {
      if isIndexed {
        Self.makeIndexed(&$0)
      } else {
        $0["spec"]?["template"]?["metadata"]?["annotations"]?[length] = "1"
      }
    }
    try fixture.submitJob("small")
    try await fixture.settle()
    try await fixture.start("small")
    try await fixture.finish("small0")
    #expect(try await fixture.acquire("surge"))
    try await fixture.finish("server")
    #expect(fixture.admitted == ["small", "small0"])
    try await fixture.finish("surge")
    #expect(fixture.admitted == ["small", "small0", "large"])
  }

  /// A queue whose permits the namespace `lab` shares. The Pod `holder` has one.
  private func shared(length: Int = 1) async throws -> QueueFixture {
    let fixture = QueueFixture(length: length)
    try #require(try await fixture.acquire("holder"))
    let key = QueueFixture.key
    let alias = NamespacedKey(namespace: "lab", key: key.key)
    fixture.queue.setLimits(KeyLimits(lengths: [key: length], aliases: [alias: key]))
    return fixture
  }

  @Test func namespacesTakeTurnsAndPriorityAppliesWithinEach() async throws {
    let fixture = try await shared()
    let urgent = try JSONDocument(parsing: Array(#"{"value": 10}"#.utf8)).root
    fixture.queue.setPriorityClass("urgent", to: try PriorityClass(urgent))
    for name in ["team1", "team2", "team3"] { try fixture.submitJob(name) }
    for name in ["lab", "urgent"] {
      try fixture.submitJob(name) {
        $0["metadata"]?["namespace"] = "lab"
        $0["spec"]?["template"]?["spec"] = ["priorityClassName": .string(name)]
      }
    }
    try await fixture.settle()
    let order = ["team1", "urgent", "team2", "lab", "team3"]
    let stored = try await fixture.permits.waiters(QueueFixture.key, deadline: .zero)
    let shown = fixture.queue.waiters(for: QueueFixture.key, after: stored)
    #expect(shown.map(\.podUID) == order)
    #expect(fixture.queue.waitingCount(in: "lab") == 2)
    try await fixture.finish("holder")
    for name in order {
      try await fixture.start(name)
      fixture.changeLeader()
      try await fixture.finish("\(name)0")
    }
    #expect(fixture.admitted == order.flatMap { [$0, "\($0)0"] })
  }

  @Test func indexedJobsOfTwoNamespacesDoNotWaitForEachOther() async throws {
    let fixture = try await shared(length: 2)
    try await fixture.acquire("second")
    func submitIndexed(_ name: String, in namespace: String) async throws {
      try fixture.submitJob(name) {
        $0["metadata"]?["namespace"] = .string(namespace)
        Self.makeIndexed(&$0)
      }
      try await fixture.settle()
    }
    try fixture.submitJob("small")
    try await submitIndexed("lab", in: "lab")
    try await submitIndexed("team", in: "team")
    fixture.delete("small")
    for holder in ["holder", "second"] { try await fixture.finish(holder) }
    #expect(fixture.admitted == ["team"])
  }

  @Test func anIndexedJobDoesNotKeepAnotherFromReplacingItsPod() async throws {
    let fixture = try await shared(length: 2)
    try await fixture.finish("holder")
    for namespace in ["team", "lab"] {
      try fixture.submitJob(namespace) {
        $0["metadata"]?["namespace"] = .string(namespace)
        Self.makeIndexed(&$0)
      }
    }
    try await fixture.settle()
    try await fixture.start("team")
    try fixture.createPod("team1", of: "team")
    try await fixture.settle()
    try #require(try await fixture.acquire("team1"))
    try await fixture.finish("team1")
    try fixture.createPod("team2", of: "team")
    try await fixture.settle()
    #expect(fixture.admitted == ["team", "team0", "team1", "team2"])
  }

  @Test func anIndexedJobKeepsItsTurnWhileAnotherEnds() async throws {
    let fixture = QueueFixture(length: 2)
    for name in ["first", "second"] {
      try fixture.submitJob(name) {
        Self.makeIndexed(&$0)
      }
    }
    try fixture.submitJob("small")
    try await fixture.settle()
    try await fixture.start("first")
    try fixture.createPod("first1", of: "first")
    try await fixture.settle()
    try #require(try await fixture.acquire("first1"))
    try await fixture.settle()
    // The kubelet reports a Pod's end only after its sidecar has released.
    try await fixture.release("first0")
    try await fixture.finish("first1")
    #expect(fixture.admitted == ["first", "first0", "first1", "second"])
  }

  @Test func aNamespaceWhosePodsAreNeverCreatedTakesNoLongerTurns() async throws {
    let fixture = try await shared()
    for name in ["a", "b", "c"] { try fixture.submitJob(name) }
    for name in ["x", "y", "z"] {
      try fixture.submitJob(name) { $0["metadata"]?["namespace"] = "lab" }
    }
    try await fixture.finish("holder")
    for name in ["x", "y", "z"] {
      try await fixture.settle(seconds: 10)
      try await fixture.start(name)
      try await fixture.finish("\(name)0")
    }
    #expect(fixture.admitted == ["a", "x", "x0", "b", "y", "y0", "c", "z", "z0"])
  }

  @Test func anEventNamesNoPodOfAnotherNamespace() async throws {
    let fixture = try await shared()
    try fixture.submitJob("job") { $0["metadata"]?["namespace"] = "lab" }
    try await fixture.settle()
    #expect(
      fixture.events.current.map(\.note)
        == ["Queued for a permit for team/licence. The key is held in other namespaces."])
  }

  @Test func aReplacementInAnIndexedJobGoesBeforeAHigherPriority() async throws {
    let fixture = QueueFixture(length: 2)
    let urgent = try JSONDocument(parsing: Array(#"{"value": 10}"#.utf8)).root
    fixture.queue.setPriorityClass("urgent", to: try PriorityClass(urgent))
    func submit(_ name: String) throws {
      try fixture.submitJob(name) {
        Self.makeIndexed(&$0)
        $0["spec"]?["template"]?["spec"] = ["priorityClassName": .string(name)]
      }
    }
    try submit("gang")
    try await fixture.settle()
    try await fixture.start("gang")
    try fixture.createPod("gang1", of: "gang")
    try await fixture.settle()
    try await fixture.acquire("gang1")
    try submit("urgent")
    try await fixture.finish("gang1")
    try fixture.createPod("gang2", of: "gang")
    try await fixture.settle()
    #expect(fixture.admitted == ["gang", "gang0", "gang1", "gang2"])
  }

  @Test func furtherPodsOfAJobGoBeforeLaterJobs() async throws {
    let fixture = QueueFixture(length: 1)
    for name in ["first", "second"] { try fixture.submitJob(name) }
    try await fixture.settle()
    try await fixture.start("first")
    try fixture.createPod("first1", of: "first")
    try await fixture.finish("first0")
    #expect(fixture.admitted == ["first", "first0", "first1"])
  }

  @Test func eachJobWithoutAPodDelaysTheNextForLonger() async throws {
    let fixture = QueueFixture(length: 1)
    for name in ["a", "b", "c"] { try fixture.submitJob(name) }
    try await fixture.settle(seconds: 9)
    #expect(fixture.admitted == ["a"])
    try await fixture.settle(seconds: 20)
    #expect(fixture.admitted == ["a", "b"])
    try await fixture.settle(seconds: 1)
    #expect(fixture.admitted == ["a", "b", "c"])
  }

  @Test func anUnschedulablePodLetsTheNextGoFirst() async throws {
    let fixture = QueueFixture(length: 1)
    for name in ["huge", "small"] { try fixture.createPod(name) }
    try await fixture.settle(seconds: 30)
    #expect(fixture.admitted == ["huge"])
    try fixture.update("huge") {
      $0["status"] = ["conditions": [["type": "PodScheduled", "reason": "Unschedulable"]]]
    }
    try await fixture.settle(seconds: 10)
    #expect(fixture.admitted == ["huge", "small"])
  }

  @Test func aDeletedJobLeavesNoPlaceBehind() async throws {
    let fixture = QueueFixture(length: 1)
    try fixture.submitJob("job")
    try await fixture.settle()
    fixture.delete("job")
    try await fixture.settle()
    #expect(try await fixture.acquire("other"))
  }

  @Test func aJobThatCannotBePatchedIsPassedOverAndTriedAgain() async throws {
    let fixture = QueueFixture(length: 2)
    fixture.refused.update { $0 = ["a"] }
    for name in ["a", "b"] { try fixture.submitJob(name) }
    try await fixture.settle()
    try await fixture.start("b")
    fixture.refused.update { $0 = [] }
    try await fixture.settle(seconds: 30)
    #expect(fixture.admitted == ["b", "b0", "a"])
  }

  @Test func aNewLeaderKeepsThePermitOfAJobThatIsStarting() async throws {
    let fixture = QueueFixture(length: 1)
    for name in ["a", "b"] { try fixture.submitJob(name) }
    try await fixture.settle()
    fixture.changeLeader()
    try await fixture.settle(seconds: 3)
    try await fixture.start("a")
    fixture.changeLeader()
    try await fixture.settle(seconds: 3)
    #expect(fixture.admitted == ["a", "a0"])
    try await fixture.finish("a0")
    #expect(fixture.admitted == ["a", "a0", "b"])
  }

  @Test func anEntryThatWaitsForItsLockReservesNoPermit() async throws {
    let fixture = QueueFixture(length: 1)
    let lockLabel = HookIdentity.exactlyOne(variant: nil).queueLabel
    try fixture.submitJob("both") { $0["metadata"]?["labels"]?[lockLabel] = "waiting" }
    try fixture.submitJob("other")
    try await fixture.settle()
    try await fixture.start("other")
    try fixture.update("both") { $0["metadata"]?["labels"]?[lockLabel] = "admitted" }
    try await fixture.finish("other0")
    #expect(fixture.admitted == ["other", "other0", "both"])
  }

  @Test func eachWaiterIsToldOnceWhoHoldsTheKey() async throws {
    let fixture = try await full()
    for name in ["a", "b"] { try fixture.submitJob(name) }
    try await fixture.settle(seconds: 5)
    let events = fixture.events.current
    #expect(events.map(\.pod.name).sorted() == ["a", "b"])
    #expect(
      Set(events.map(\.note))
        == ["Queued for a permit for team/licence. The key is held by Pod holder."])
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
