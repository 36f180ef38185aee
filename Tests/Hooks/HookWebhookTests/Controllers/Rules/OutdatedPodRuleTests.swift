import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct OutdatedPodRuleTests {
  /// - Parameter exitCode: That of the application's last run.
  private static func pod(
    _ name: String = "a", owner: String? = "ReplicaSet/web-1", isOutdated: Bool = true,
    exitCode: Int? = 42, change: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    func status(_ name: String, after code: Int?) -> JSONValue {
      var status = WatchedPods.Report.running.status(name)
      status["lastState"] = code.map { WatchedPods.Report.terminated($0).state }
      return status
    }
    return try .running(name, owner: owner, holds: !isOutdated) { pod in
      if var reference = pod["metadata"]?["ownerReferences"]?[0] {
        reference["uid"] = "uid-owner"
        pod["metadata"]?["ownerReferences"] = [reference]
      }
      pod["spec"]?["containers"] = [
        ["name": "app", "command": [.string(WatchedPods.identity.supervisorPath)]]
      ]
      pod["status"]?["containerStatuses"] = [status("app", after: exitCode)]
      pod["status"]?["initContainerStatuses"] = [
        status(WatchedPods.identity.containerName, after: isOutdated ? 43 : 1)
      ]
      pod["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
      change(&pod)
    }
  }

  @Test(arguments: [
    ("ReplicaSet/web-1", ["delete a"]), ("StatefulSet/db", ["delete a"]),
    ("DaemonSet/agent", ["delete a"]),
    ("Job/report", ["fail a"]), ("ReplicationController/web", []), ("Workflow/steps", []),
    (nil, []),
  ])
  func theOwnerDecidesWhatHappens(owner: String?, actions: [String]) throws {
    var runner = RuleRunner(OutdatedPodRule(), [try Self.pod(owner: owner)])
    #expect(runner.decide() == ["a outdated"] + actions)
  }

  @Test func aSidecarThatHasFailedForAnotherReasonChangesNothing() throws {
    var runner = RuleRunner(OutdatedPodRule(), [try Self.pod(isOutdated: false)])
    #expect(runner.run(until: 3600) == [])
  }

  @Test func aDeletionIsRepeatedUntilItShows() throws {
    var runner = RuleRunner(OutdatedPodRule(), [try Self.pod(exitCode: 1)])
    #expect(
      runner.run(until: 11) == ["0: a outdated", "0: delete a", "5: delete a", "10: delete a"])
  }

  /// With 42 and 75, the supervisor has ended the other Pod's run.
  @Test(arguments: [0, 1, 137], [nil, 42, 75])
  func theLatestCrashStaysForFiveMinutes(code: Int, otherCode: Int?) throws {
    let pods = [
      try Self.pod(exitCode: code), try Self.pod("b", isOutdated: false, exitCode: otherCode),
    ]
    var runner = RuleRunner(OutdatedPodRule(), pods)
    #expect(runner.run(until: 301) == ["0: a outdated", "300: delete a"])
  }

  @Test(arguments: [true, false])
  func aCrashedPodGoesAtOnceIfTheOtherCannotRun(isScheduled: Bool) throws {
    let other = try Self.pod("b", isOutdated: false, exitCode: nil) { pod in
      let state: JSONValue = ["waiting": ["reason": "ImagePullBackOff"]]
      pod["status"]?["containerStatuses"] = [["name": "app", "state": state]]
      if isScheduled { return }
      pod["spec"]?["nodeName"] = nil
      let condition: JSONValue = [
        "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
      ]
      pod["status"] = ["phase": "Pending", "conditions": [condition]]
    }
    var runner = RuleRunner(OutdatedPodRule(), [try Self.pod(exitCode: 1), other])
    #expect(runner.decide() == ["a outdated", "delete a"])
  }

  @Test func aPodThatHasDoneItsWorkIsNotFailed() throws {
    let pod = try Self.pod(owner: "Job/report") { pod in
      pod["spec"]?["restartPolicy"] = "Never"
      pod["status"]?["containerStatuses"] = [
        WatchedPods.Report.terminated(0).status("app"),
        WatchedPods.Report.running.status("istio-proxy"),
      ]
    }
    var runner = RuleRunner(OutdatedPodRule(), [pod])
    #expect(runner.run(until: 3600) == [])
  }

  @Test(arguments: [true, false])
  func aCrashedPodGoesOnceTheOtherHasCrashedOrIsGone(isGone: Bool) throws {
    let crashed = try Self.pod(exitCode: 1)
    var runner = RuleRunner(
      OutdatedPodRule(), [crashed, try Self.pod("b", isOutdated: false, exitCode: nil)])
    _ = runner.run(until: 20)
    runner.view.pods =
      isGone ? [crashed] : [crashed, try Self.pod("b", isOutdated: false, exitCode: 1)]
    #expect(runner.decide() == ["delete a"])
  }

  @Test func crashedPodsAreReplacedWithTheDelaysOfTheKubelet() throws {
    var runner = RuleRunner(OutdatedPodRule())
    var times: [Int64] = []
    for number in 0..<9 {
      if number == 8 { runner.view.now += .seconds(900) }
      runner.view.pods = [try Self.pod("p\(number)", exitCode: 1)]
      while !runner.decide().contains("delete p\(number)") {
        runner.view.now = try #require(runner.dueAt)
      }
      times.append(runner.view.now.components.seconds)
    }
    #expect(times == [0, 10, 30, 70, 150, 310, 610, 910, 1810])
    runner.view.pods = [try Self.pod("last", exitCode: 1)]
    #expect(runner.run(until: 1821) == ["1810: last outdated", "1820: delete last"])
  }
}
