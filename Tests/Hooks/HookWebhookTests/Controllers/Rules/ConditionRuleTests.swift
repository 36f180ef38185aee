import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite struct ConditionRuleTests {
  /// Whether the application crashes, the label, whether the node is dead, and the change.
  static let cases: [(Bool, PodCondition?, Bool, [String])] = [
    (true, nil, false, ["1: a is failing"]), (true, .failing, false, []),
    (false, .failing, false, ["1: a is normal"]), (false, nil, false, []),
    (true, .deferred, false, []), (true, nil, true, []), (false, .unreachable, true, []),
    (false, .unreachable, false, ["1: a is normal"]),
  ]

  @Test(arguments: cases)
  func theLabelFollowsTheStatus(
    isCrashing: Bool, condition: PodCondition?, isNodeDead: Bool, expected: [String]
  ) throws {
    let pod = try ManagedPod.running(condition: condition) { pod in
      if isCrashing {
        pod["status"]?["initContainerStatuses"] = [WatchedPods.Report.crashing.status("init")]
      }
    }
    var runner = RuleRunner(ConditionRule(), [pod])
    runner.view.deadNodes = isNodeDead ? ["node-1"] : []
    #expect(runner.run(until: 1.5) == expected)
  }
}
