import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct DiskReleaseRuleTests {
  private static let release = #"release ["d"] from old"#

  /// A Pod on `node-1` waits for the disk `d`, which the dead node `old` has.
  private func runner(edit: (inout JSONValue) -> Void = { _ in }) throws -> RuleRunner<
    DiskReleaseRule
  > {
    let pod = try ManagedPod.running(owner: "StatefulSet/db", holds: false) {
      $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
      $0["status"] = ["phase": "Pending"]
      edit(&$0)
    }
    var runner = RuleRunner(DiskReleaseRule(), [pod])
    runner.view.unreadyNodes = ["old"]
    runner.view.deadNodes = ["old"]
    runner.view.nodeMounts = [
      "old": NodeMounts(contact: .lost, inUse: ["d", "other"], attached: ["d", "other"])
    ]
    runner.disks = .disks(.init(disks: ["d"]))
    return runner
  }

  @Test func aLeaderThatHasSeenNoEvictionReleasesOnlyTheSuccessorsDisks() throws {
    var runner = try runner()
    #expect(runner.decide() == [Self.release])
  }

  @Test(arguments: [nil, "old"] as [JSONValue?])
  func nothingIsReleasedUntilTheSuccessorIsOnAnotherNode(node: JSONValue?) throws {
    var runner = try runner { $0["spec"]?["nodeName"] = node }
    #expect(runner.run(until: 60) == [])
  }

  @Test(arguments: [
    Lookup.Answer.unknown, .disks(.init(disks: ["d"], shared: ["old": ["d"]])),
    .disks(.init(disks: ["d"], exposedNodes: ["old"])), .disks(.init()),
  ])
  func nothingIsReleasedWhileAPodCouldUseTheOldMount(answer: Lookup.Answer) throws {
    var runner = try runner()
    runner.disks = answer
    #expect(runner.run(until: 60) == [])
  }

  @Test func nothingIsReleasedWhileTheOldNodeMayHoldTheLock() throws {
    var runner = try runner()
    let holder = Holder(pod: "gone", podUID: "uid-gone", node: "old", owner: nil, since: 0)
    runner.record = KeyRecord(
      grants: [.init(token: Token("t"), holder: holder)], waiters: [], length: 1, expiresAt: nil)
    #expect(runner.run(until: 30) == [])
    runner.record = nil
    #expect(runner.run(until: 60) == [])
    runner.record = KeyRecord(held: [])
    #expect(runner.run(until: 70).first?.hasSuffix(Self.release) == true)
  }

  @Test func aNodeThatDoesNotCountAsDeadKeepsItsDisks() throws {
    var runner = try runner()
    runner.view.deadNodes = []
    #expect(runner.run(until: 60) == [])
  }

  @Test func theEntryOfADiskThatKubernetesHasDetachedStays() throws {
    var runner = try runner()
    runner.view.nodeMounts?["old"]?.attached = ["other"]
    #expect(runner.run(until: 60) == [])
  }

  @Test func aPodWithALongTolerationReleasesNothing() throws {
    var runner = try runner { $0["spec"]?["tolerations"] = [["operator": "Exists"]] }
    #expect(runner.run(until: 60) == [])
  }

  @Test func aReleaseThatFailsIsRepeatedAndItsRefusalIsKeptUntilItSucceeds() throws {
    var runner = try runner()
    runner.failing = [Self.release]
    #expect(runner.run(until: 1) == ["0: \(Self.release)", "1: \(Self.release)"])
    let view = runner.view
    _ = runner.rule.wasRefused(.releaseDisks(["d"], from: "old"), because: "no", view)
    #expect(runner.rule.refusals == ["old": "no"])
    #expect(Array(runner.rule.waiting.values) == ["old"])
    runner.failing = []
    _ = runner.run(until: 2)
    #expect(runner.rule.refusals == [:])
  }
}
