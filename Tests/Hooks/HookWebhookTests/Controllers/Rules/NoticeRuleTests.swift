import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct NoticeRuleTests {
  private static let holding = KeyRecord(held: ["a"])
  private static let waiting = KeyRecord(held: ["other"], waiting: ["a"])
  private static let absent = KeyRecord(held: ["other"])

  /// Whether the node is ready, whether the Pod is being deleted, the store, and the first notice.
  static let cases: [(Bool, Bool, KeyRecord?, String?)] = [
    (true, false, holding, nil), (false, false, holding, "0: post stranded"),
    (false, false, waiting, nil), (false, false, absent, nil), (false, false, nil, nil),
    // The grace period is 30 seconds.
    (true, true, holding, "35: post overdue"), (true, true, waiting, "35: post overdue"),
    (true, true, absent, nil),
  ]

  @Test(arguments: cases)
  func aSidecarLearnsWhatItsKubeletCannotTell(
    isReady: Bool, isBeingDeleted: Bool, record: KeyRecord?, expected: String?
  ) throws {
    var runner = RuleRunner(NoticeRule(), [try .running(isBeingDeleted: isBeingDeleted)])
    runner.view.unreadyNodes = isReady ? [] : ["node-1"]
    runner.record = record
    #expect(runner.run(until: 60).first == expected)
  }

  @Test func aNoticeIsRepeatedOnlyWhileItApplies() throws {
    var runner = RuleRunner(NoticeRule(), [try .running()])
    runner.record = Self.holding
    runner.view.unreadyNodes = ["node-1"]
    #expect(runner.run(until: 11) == ["0: post stranded", "5: post stranded", "10: post stranded"])
    runner.view.unreadyNodes = []
    #expect(runner.run(until: 60) == [])
    #expect(runner.dueAt == nil)
  }

  @Test(arguments: [
    ("ReplicaSet/w-1", true, true), ("ReplicaSet/w-1", false, false), ("Job/j", true, false),
  ])
  func aControllerThatWaitsForItsOnlyPodWantsTheKey(owner: String, isAlone: Bool, wants: Bool)
    throws
  {
    let pods = try [
      ManagedPod.running(owner: owner, isBeingDeleted: true), .running("b", holds: false),
    ]
    var runner = RuleRunner(NoticeRule(), Array(pods.prefix(isAlone ? 1 : 2)))
    runner.record = Self.holding
    #expect(runner.run(until: 35).contains("35: post refused") == wants)
  }

  @Test(arguments: [true, false, nil])
  func aPodThatLeavesTheWatchIsOverdueOnlyIfItIsGone(isGone: Bool?) throws {
    var runner = RuleRunner(NoticeRule())
    runner.view.deletedPods = [try .running()]
    runner.record = Self.holding
    runner.isGone = isGone
    #expect(runner.run(until: 9) == (isGone == true ? ["5: post overdue"] : []))
  }

  @Test(arguments: [(true, 300.0, true), (true, 400, false), (false, 300, false)])
  func aDeletedPodOfAFailedNodeMayReturnToTheStore(isStranded: Bool, pause: Double, isTold: Bool)
    throws
  {
    var runner = RuleRunner(NoticeRule())
    runner.view.deletedPods = [try .running()]
    runner.view.unreadyNodes = isStranded ? ["node-1"] : []
    #expect(runner.run(until: pause) == [])
    runner.record = Self.waiting
    #expect(runner.run(until: pause + 20).isEmpty != isTold)
  }

  @Test(arguments: [true, false])
  func aPodThatMustStopCannotRenewAtTheAPIServer(isInWatch: Bool) throws {
    let pod = try ManagedPod.running(owner: nil, isBeingDeleted: true)
    var runner = RuleRunner(NoticeRule(), isInWatch ? [pod] : [])
    runner.view.directRenewer = pod.reference
    runner.record = Self.holding
    let second = isInWatch ? 35 : 5
    #expect(
      runner.run(until: Double(second)) == ["\(second): post overdue", "\(second): revoke a"])
  }

  @Test(arguments: [("own", true, 2), ("own", false, 0), ("another", true, 0)])
  func aPodThatNoWatchHasShownIsOverdueIfItIsOwnAndGone(issuer: String, isGone: Bool, count: Int)
    throws
  {
    var runner = RuleRunner(NoticeRule(), [try .running("new", holds: false)])
    runner.view.issuer = "own"
    runner.record = KeyRecord(held: ["a"], waiting: ["b", "new"], issuer: issuer)
    runner.isGone = isGone
    #expect(runner.decide() == Array(repeating: "post overdue", count: count))
  }

  @Test func aDeletedPodMayBeInTheHiddenPartOfALongWaitQueue() throws {
    var runner = RuleRunner(NoticeRule())
    runner.view.deletedPods = [try .running()]
    runner.record = KeyRecord(held: [], waiting: (0..<100).map(String.init))
    #expect(runner.run(until: 1000).last == "360: post overdue")
  }

  @Test func inventedHoldersCostABoundedNumberOfRequests() throws {
    var runner = RuleRunner(NoticeRule(), [try .running("new", holds: false)], resource: .permit)
    runner.view.issuer = "own"
    runner.record = KeyRecord(held: (0..<200).map(String.init), issuer: "own")
    #expect(runner.decide().count == 16)
  }
}
