import Coordination
import JSON
import Kubernetes
import Testing

@testable import HookStatus
@testable import HookController
@testable import HookFacts

@Suite struct VolumeRuleTests {
  private static let problem =
    "its claim data has the driver iscsi.example, which needs no attachment"

  private func pod(_ name: String = "a", hasClaim: Bool = true) throws -> ManagedPod {
    try .running(name) {
      $0["spec"]?["volumes"] = [
        hasClaim ? ["persistentVolumeClaim": ["claimName": "data"]] : ["emptyDir": [:]]
      ]
    }
  }

  @Test(arguments: [(true, true, 1), (true, false, 0), (false, true, 0)])
  func onlyPersistentVolumesOnUnreadyNodesAreLookedUp(isUnready: Bool, hasClaim: Bool, count: Int)
    throws
  {
    var runner = RuleRunner(VolumeRule(), [try pod(hasClaim: hasClaim)])
    runner.view.unreadyNodes = isUnready ? ["node-1"] : []
    _ = runner.run(until: 60)
    #expect(runner.lookups.count == count)
  }

  @Test(arguments: [Lookup.Answer.unknown, .message(problem)])
  func aLookupIsRepeatedUntilTheVolumesAreSafe(first: Lookup.Answer) throws {
    var runner = RuleRunner(VolumeRule(), [try pod()])
    runner.view.unreadyNodes = ["node-1"]
    runner.unsafeVolume = first
    _ = runner.run(until: 25)
    #expect(runner.rule.answers == ["uid-a": first])
    runner.unsafeVolume = .no
    _ = runner.run(until: 30)
    #expect(runner.rule.answers == ["uid-a": .no])
  }

  @Test func aDiskStopsBeingMovableWhenAnotherPodUsesIt() throws {
    var runner = RuleRunner(VolumeRule(), [try pod()])
    runner.view.unreadyNodes = ["node-1"]
    for (second, answer) in [
      (5, Lookup.Answer.movable), (15, .immovable("shared")), (25, .movable),
    ] {
      runner.unsafeVolume = answer
      _ = runner.run(until: Double(second))
      #expect(runner.rule.answers == ["uid-a": answer])
    }
  }

  /// A Job's Pod with a claim, which a deletion removes at once.
  private func podWithoutGracePeriod() throws -> ManagedPod {
    try .running(owner: "Job/backup") {
      $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
      $0["spec"]?["terminationGracePeriodSeconds"] = 0
    }
  }

  @Test func anAnswerEndsOnceADeletionWouldFreeTheVolumes() throws {
    var runner = RuleRunner(VolumeRule(), [try pod()])
    runner.view.unreadyNodes = ["node-1"]
    _ = runner.run(until: 5)
    #expect(runner.rule.answers == ["uid-a": .no])
    runner.view.pods = [try podWithoutGracePeriod()]
    runner.isHanging = true
    runner.decide()
    #expect(runner.rule.answers == ["uid-a": .unknown])
    runner.isHanging = false
    _ = runner.run(until: 20)
    #expect(runner.rule.answers == ["uid-a": .no])
    runner.unsafeVolume = .message(Self.problem)
    _ = runner.run(until: 30)
    #expect(runner.rule.answers == ["uid-a": .message(Self.problem)])
  }

  @Test(arguments: [("Job/backup", true), ("ReplicaSet/web-1", false)])
  func theReportSaysWhenAPodKeepsDisksThatCouldMove(owner: String, keepsThem: Bool) throws {
    let pod = try ManagedPod.running(owner: owner) {
      $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
    }
    var runner = RuleRunner(StatusRule(), [pod])
    runner.view.queue = KeyQueue()
    runner.view.unreadyNodes = ["node-1"]
    runner.view.volumeChecks = ["uid-a": .movable]
    _ = runner.run(until: 10)
    let report = try #require(runner.reports["demo"])
    #expect(report.problems.first?.message.contains("its disks stay there") == keepsThem)
    #expect(report.queue.isEmpty && report.waiting == 0)
  }

  @Test func noRuleEndsAPodWhoseVolumesAreNotKnownToBeSafe() throws {
    let pods = try [pod("unsafe"), pod("unchecked"), pod("safe"), pod("plain", hasClaim: false)]
    var view = RuleRunner(VolumeRule(), pods).view
    view.unreadyNodes = ["node-1"]
    view.volumeChecks = ["uid-unsafe": .message(Self.problem), "uid-safe": .no]
    let actions = pods.map(\.reference).flatMap { pod -> [KeyAction] in
      let reasons: [PodDirective.DeletionReason] = [
        .deadNode, .stuckTerminating, .misplaced, .outdatedInJob,
      ]
      return reasons.map { .direct(pod, .delete($0)) }
    }
    #expect(KeyPlan().permitted(actions, view) == Array(actions.suffix(8)))
    let label = KeyAction.setHolderLabel(pods[0].reference, isHolder: false)
    #expect(KeyPlan().permitted([actions[0], label], view) == [label])
  }

  @Test(arguments: [(Lookup.Answer.no, ["schedule gated anywhere"]), (.message(problem), [])])
  func aRolloutSchedulesNoPodBesideAVolumeThatIsNotSafe(answer: Lookup.Answer, expected: [String])
    throws
  {
    let gated = try ManagedPod.ofRevision(2, "gated", isGated: true) {
      $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
    }
    var runner = RuleRunner(GateRule(), [try pod(), gated])
    runner.view.unreadyNodes = ["node-1"]
    runner.view.volumeChecks = ["uid-a": answer]
    #expect(runner.decide() == expected)
  }

  @Test(arguments: [Lookup.Answer.message(problem), .immovable(problem)])
  func theReportNamesTheClaimAndItsDriver(answer: Lookup.Answer) throws {
    var runner = RuleRunner(StatusRule(), [try pod()])
    runner.view.queue = KeyQueue()
    runner.view.unreadyNodes = ["node-1"]
    runner.view.volumeChecks = ["uid-a": answer]
    runner.decide()
    let problems = try #require(runner.reports["demo"]).problems
    #expect(problems.map(\.object) == ["Pod/a"])
    #expect(problems.first?.message.contains(Self.problem) == true)
  }
}
