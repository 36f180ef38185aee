import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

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

  @Test(arguments: [("app", ["1: a is failing"]), ("exporter", [])])
  func onlyTheMainContainerFailsAPod(crashed: String, expected: [String]) throws {
    var runner = RuleRunner(
      ConditionRule(),
      try [.withExporter(1, "a", crashed: crashed, isDown: true), .withExporter(1, "b")])
    #expect(runner.run(until: 1.5) == expected)
  }

  /// `a` has given way to `b`, which crashes too. The third Pod is an untried standby.
  @Test(arguments: [("a", false), ("replacement", false), ("a", true)])
  func podsThatFailAlikeDoNotStopEachOthersContainers(waiter: String, hasThird: Bool) throws {
    let third = hasThird ? [try ManagedPod.withExporter(1, "c")] : []
    var runner = RuleRunner(
      ConditionRule(),
      try [.withExporter(1, "a", crashed: "app", isDown: true), .withExporter(1, "b")] + third)
    _ = runner.run(until: 20)
    runner.view.pods =
      try [.withExporter(1, waiter), .withExporter(1, "b", crashed: "app", isDown: true)] + third
    #expect(runner.run(until: 21.5).contains("21: b is failing") == hasThird)
  }

  @Test func aPodThatHasFailedAlikeGetsAFurtherTryAfterTenMinutes() throws {
    var runner = RuleRunner(
      ConditionRule(),
      try [.withExporter(1, "a", crashed: "app", isDown: true), .withExporter(1, "b")])
    runner.decide()
    runner.view.pods = try [
      .withExporter(1, "a"), .withExporter(1, "b", crashed: "app", isDown: true),
    ]
    #expect(runner.run(until: 601.5) == ["601: b is failing"])
  }

  @Test func podsInWhichNothingRunsTakeTurns() throws {
    let crashing = WatchedPods.Report.crashing
    var runner = RuleRunner(
      ConditionRule(),
      try ["a", "b"].map { try .ofRevision(1, $0, application: crashing, hasCrashed: true) })
    #expect(runner.run(until: 1.5) == ["1: a is failing", "1: b is failing"])
  }

  /// The restart policy, the application's exit code, the other container, whether there is a guarded native
  /// sidecar, and whether the key is free.
  static let endings: [(String, Int?, String?, Bool, Bool)] = [
    ("Never", 0, "worker", false, true), ("Never", 1, "worker", false, true),
    ("OnFailure", 0, "worker", false, true), ("OnFailure", 1, "worker", false, false),
    ("Always", 0, "worker", false, false), ("Never", nil, "worker", false, false),
    ("Never", 0, nil, false, false), ("Never", 0, "istio-proxy", true, true),
    ("Never", 0, "worker", true, false),
  ]

  @Test(arguments: endings)
  func aPodIsWithdrawnAtOnceIfOnlyUnguardedContainersKeepItRunning(
    policy: String, exitCode: Int?, other: String?, hasHelper: Bool, isFree: Bool
  ) throws {
    let command: JSONValue = [.string(WatchedPods.identity.supervisorPath), "run"]
    let application = exitCode.map(WatchedPods.Report.terminated) ?? .running
    let pod = try ManagedPod.running { pod in
      pod["spec"]?["restartPolicy"] = .string(policy)
      pod["spec"]?["containers"] = [["name": "app", "command": command]]
      pod["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
      let others = other.map { [WatchedPods.Report.running.status($0)] } ?? []
      pod["status"]?["containerStatuses"] = .array([application.status("app")] + others)
      guard hasHelper else { return }
      pod["spec"]?["initContainers"] = [
        ["name": "helper", "command": command, "restartPolicy": "Always"]
      ]
      pod["status"]?["initContainerStatuses"] = [WatchedPods.Report.running.status("helper")]
    }
    var runner = RuleRunner(ConditionRule(), [pod])
    #expect(runner.decide() == (isFree ? ["a is withdrawn"] : []))
    #expect(runner.decide() == [])
  }
}
