import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct DiskPlacementRuleTests {
  private static let revoked = NodeMounts(contact: .steady, inUse: ["d"])
  private static let takenOver = NodeMounts(contact: .steady, inUse: ["d"], revoked: ["d"])
  private static let dead = NodeMounts(contact: .lost, inUse: ["d"], attached: ["d"])

  private func runner(
    isGated: Bool = false, excluded: String? = nil, isUnschedulable: Bool = true,
    owner: String = "StatefulSet/db", _ nodes: [String: NodeMounts]?
  ) throws -> RuleRunner<DiskPlacementRule> {
    let identity = WatchedPods.identity
    let pod = try ManagedPod.running(owner: owner, holds: false) {
      $0["spec"] = ["volumes": [["persistentVolumeClaim": ["claimName": "data"]]]]
      $0["status"] = ["phase": "Pending"]
      $0["metadata"]?["annotations"]?[identity.excludedNodesAnnotation] = excluded.map {
        .string($0)
      }
      if isGated {
        $0["spec"]?["schedulingGates"] = [["name": .string(identity.diskGate)]]
      } else if isUnschedulable {
        $0["status"]?["conditions"] = [["type": "PodScheduled", "reason": "Unschedulable"]]
      }
    }
    var runner = RuleRunner(DiskPlacementRule(), [pod])
    runner.view.nodeMounts = nodes
    runner.disks = .disks(.init(disks: ["d"]))
    return runner
  }

  /// A node, whether another Pod there uses the disk, and whether a new Pod is kept off it.
  static let nodeCases: [(NodeMounts, Bool, Bool)] = [
    (dead, false, true), (dead, true, true), (NodeMounts(contact: .lost), false, true),
    (NodeMounts(contact: .regained), false, true),
    (NodeMounts(contact: .regained, inUse: ["d"], attached: ["d"]), true, false),
    (revoked, false, true), (revoked, true, false), (takenOver, true, true),
    (NodeMounts(contact: .steady, inUse: ["other"]), false, false),
  ]

  @Test(arguments: nodeCases)
  func aGatedPodIsKeptOffEachNodeThatMayHaveARevokedMount(
    node: NodeMounts, isShared: Bool, isExcluded: Bool
  ) throws {
    var runner = try runner(isGated: true, ["old": node])
    runner.disks = .disks(.init(disks: ["d"], shared: isShared ? ["old": ["d"]] : [:]))
    #expect(runner.decide() == ["ungate a, not on \(isExcluded ? ["old"] : [])"])
  }

  @Test func aPodThatSharesOneDiskIsKeptOffTheRevokedMountOfAnother() throws {
    var runner = try runner(
      isGated: true, ["old": NodeMounts(contact: .steady, inUse: ["d", "e"])])
    runner.disks = .disks(.init(disks: ["d", "e"], shared: ["old": ["d"]]))
    #expect(runner.decide() == [#"ungate a, not on ["old"]"#])
  }

  @Test(arguments: ["StatefulSet/db", "Job/backup"])
  func aNodeIsTrustedAgainOnlyIfTheWorkloadItselfRunsThere(owner: String) throws {
    var runner = try runner(isGated: true, ["node-1": Self.takenOver])
    runner.view.pods.append(
      try .running("b", owner: owner) {
        $0["status"]?["conditions"] = [["type": "Ready", "status": "True"]]
      })
    runner.disks = .disks(.init(disks: ["d"], shared: ["node-1": ["d"]]))
    #expect(runner.decide() == ["ungate a, not on \(owner == "Job/backup" ? ["node-1"] : [])"])
  }

  @Test func aPodThatFitsNowhereNamesTheNodeFromWhichItsDiskWasReleased() throws {
    var runner = try runner(excluded: "old", ["old": NodeMounts(contact: .lost, revoked: ["d"])])
    #expect(runner.run(until: 60) == [])
    #expect(Array(runner.rule.waiting.values) == [.keptOffNode("old", untilReboot: false)])
  }

  @Test func aPodThatFitsNowhereAsksForTheRebootOfANodeWhoseKubeletHasRestarted() throws {
    let node = NodeMounts(contact: .steady, revoked: ["d"], fenced: ["d"], unreported: ["d"])
    var runner = try runner(excluded: "old", ["old": node])
    #expect(runner.run(until: 600) == [])
    #expect(Array(runner.rule.waiting.values) == [.keptOffNode("old", untilReboot: true)])
  }

  @Test(arguments: [NodeMounts.Contact.regained, .lost])
  func aPodThatFitsNowhereNamesANodeThatHasJustReturned(contact: NodeMounts.Contact) throws {
    var runner = try runner(excluded: "old", ["old": NodeMounts(contact: contact)])
    #expect(runner.run(until: 60) == [])
    let expected: [Problem] = contact == .regained ? [.nodeHasJustReturned("old")] : []
    #expect(Array(runner.rule.waiting.values) == expected)
  }

  @Test func aPodWithoutDisksIsKeptOffNoNode() throws {
    var runner = try runner(isGated: true, ["old": Self.dead])
    runner.disks = .disks(.init())
    #expect(runner.decide() == ["ungate a, not on []"])
  }

  @Test func aPodWhoseClaimsCannotBeReadIsKeptOffAllSuchNodes() throws {
    var runner = try runner(isGated: true, ["b": Self.dead, "c": Self.revoked])
    runner.disks = .unknown
    #expect(runner.run(until: 14) == [])
    #expect(runner.run(until: 17).first?.hasSuffix(#"ungate a, not on ["b", "c"]"#) == true)
  }

  @Test func aPodStaysGatedWhileTheNodesAreUnknown() throws {
    var runner = try runner(isGated: true, nil)
    #expect(runner.run(until: 60) == [])
    runner.view.nodeMounts = [:]
    #expect(runner.decide() == ["ungate a, not on []"])
  }

  @Test func aPodThatFitsNowhereIsReplacedOnlyOnceTheOldNodeHasUnmounted() throws {
    var runner = try runner(excluded: "old", ["old": Self.dead])
    var second = 0.0
    for node in [Self.dead, NodeMounts(contact: .regained), Self.revoked] {
      runner.view.nodeMounts = ["old": node]
      second += 600
      #expect(runner.run(until: second) == [])
    }
    #expect(Array(runner.rule.waiting.values) == [.keptOffNode("old", untilReboot: false)])
    runner.view.nodeMounts = [:]
    #expect(runner.run(until: second + 1).count { $0.hasSuffix("delete a") } == 1)
  }

  @Test(arguments: [nil, "another"], [true, false])
  func aPodThatCouldReachItsDisksDeadNodeIsReplaced(excluded: String?, isUnschedulable: Bool) throws
  {
    var runner = try runner(
      excluded: excluded, isUnschedulable: isUnschedulable,
      ["old": Self.dead, "another": NodeMounts(contact: .lost)])
    #expect(runner.decide() == ["delete a"])
  }

  @Test func theFailureOfAnUnrelatedNodeReplacesNothing() throws {
    var runner = try runner([
      "far": NodeMounts(contact: .lost, inUse: ["other"], attached: ["other"])
    ])
    #expect(runner.run(until: 60) == [])
  }

  @Test func neitherAHealthyClusterNorAJobCostsALookup() throws {
    for var runner in try [runner([:]), runner(owner: "Job/backup", ["old": Self.dead])] {
      #expect(runner.run(until: 60) == [])
      #expect(runner.lookups == [])
    }
  }
}
