import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct GateRuleTests {
  private static let volumes: JSONValue = [["persistentVolumeClaim": ["claimName": "data"]]]

  private func withVolume() throws -> RuleRunner<GateRule> {
    let pod = try ManagedPod.ofRevision(2, "new", isGated: true) {
      $0["spec"]?["volumes"] = Self.volumes
    }
    return RuleRunner(GateRule(), [pod])
  }

  @Test func aPodIsScheduledUnlessItIsHeld() throws {
    var runner = RuleRunner(GateRule(), [try .ofRevision(2, "new", isGated: true)])
    runner.rule.holds.pods = ["uid-new"]
    #expect(runner.run(until: 60) == [])
    runner.rule.holds.pods = []
    #expect(runner.decide() == ["schedule new anywhere"])
    #expect(runner.lookups == [])
  }

  @Test(arguments: [true, false])
  func aPodFollowsItsVolumeToAReadyNode(isReady: Bool) throws {
    var runner = try withVolume()
    runner.volumeNode = .message("node-2")
    runner.view.unreadyNodes = isReady ? [] : ["node-2"]
    #expect(
      runner.decide() == [isReady ? #"schedule new on(node: "node-2")"# : "schedule new anywhere"])
  }

  @Test(arguments: [true, false])
  func theRealPodOfAnAdoptionPrefersItsPlaceholdersNode(hasAntiAffinity: Bool) throws {
    let real = try ManagedPod.ofRevision(2, "real", isGated: true) {
      if hasAntiAffinity { $0["spec"]?["affinity"] = ["podAntiAffinity": ["preferred": []]] }
    }
    let placeholder = try ManagedPod.ofRevision(
      2, "first", isPlaceholder: true, isBeingDeleted: true)
    var runner = RuleRunner(GateRule(), [real, placeholder])
    let expected = [#"schedule real preferring(node: "node-1")"#]
    #expect(runner.decide() == (hasAntiAffinity ? [] : expected))
    runner.view.pods = [real]
    #expect(runner.decide(at: 2) == expected)
  }

  @Test func podsWithAVolumeAreScheduledOneAfterTheOther() throws {
    var runner = try withVolume()
    runner.view.pods.append(
      try .ofRevision(1, "old", isGated: true) { $0["spec"]?["volumes"] = Self.volumes })
    #expect(runner.decide() == ["schedule new anywhere"])
    runner.view.pods[0] = try .ofRevision(2, "new") {
      $0["spec"]?["volumes"] = Self.volumes
      $0["spec"]?["nodeName"] = nil
    }
    #expect(runner.run(until: 5) == [])
    runner.view.pods[0] = try .ofRevision(2, "new")
    #expect(runner.decide() == ["schedule old anywhere"])
  }

  @Test func aReplacementThatGoesToAnUnreadyNodeAgainStays() throws {
    var runner = RuleRunner(
      GateRule(),
      try [
        .ofRevision(2, "first", condition: .deferred, isBeingDeleted: true),
        .ofRevision(2, "second", condition: .deferred),
      ])
    runner.view.unreadyNodes = ["node-1"]
    #expect(runner.run(until: 60) == [])
  }

  @Test func aVolumeThatCannotBeLookedUpDelaysThePodOnlyForAWhile() throws {
    var runner = try withVolume()
    runner.volumeNode = .unknown
    #expect(runner.run(until: 14) == [])
    #expect(runner.run(until: 17).first?.hasSuffix("schedule new anywhere") == true)
  }

  @Test(arguments: [(Lookup.Answer.message("node-2"), false), (.unknown, false), (.no, true)])
  func aPodThatDoesNotFitIsReplacedOnceTheVolumeIsFree(answer: Lookup.Answer, isReplaced: Bool)
    throws
  {
    let pod = try ManagedPod.ofRevision(2, "new", condition: .deferred) {
      $0["metadata"]?["annotations"]?[Placement.nodeAnnotation] = "node-2"
      $0["spec"]?["volumes"] = Self.volumes
      $0["spec"]?["nodeName"] = nil
      $0["status"] = ["conditions": [["type": "PodScheduled", "reason": "Unschedulable"]]]
    }
    var runner = RuleRunner(GateRule(), [pod])
    runner.volumeNode = answer
    #expect(runner.decide() == (isReplaced ? ["delete new"] : []))
  }

  @Test(arguments: [PodCondition.deferred, nil])
  func onlyAPodThatHasRequestedNothingLeavesAnUnreadyNode(condition: PodCondition?) throws {
    var runner = RuleRunner(GateRule(), [try .ofRevision(2, "new", condition: condition)])
    runner.view.unreadyNodes = ["node-1"]
    #expect(runner.decide() == (condition == nil ? [] : ["delete new"]))
  }
}
