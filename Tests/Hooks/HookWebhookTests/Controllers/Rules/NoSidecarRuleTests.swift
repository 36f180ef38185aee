import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite struct NoSidecarRuleTests {
  @Test func aKeyWhoseGuardIsOffIsReported() {
    var runner = RuleRunner(NoSidecarRule())
    runner.view.isGuardOff = true
    #expect(runner.decide() == ["no series", "k 1"])
  }

  @Test(arguments: [("demo", "k 1"), ("kube-system", "no series")])
  func aPodWithoutASidecarIsReported(namespace: String, series: String) throws {
    let pod = try WatchedPods.pod("a") {
      $0["metadata"]?["namespace"] = .string(namespace)
      $0["metadata"]?["annotations"]?[WatchedPods.identity.guardAnnotation] = "true"
    }
    var runner = RuleRunner(NoSidecarRule())
    runner.view.podsWithoutSidecar = [
      try #require(try PodWithoutSidecar(pod, of: WatchedPods.identity))
    ]
    #expect(runner.decide() == ["a noSidecar", series, "no series"])
    #expect(runner.decide(at: 60) == [series, "no series"])
    #expect(runner.decide(at: 1800) == ["a noSidecar", series, "no series"])
  }
}
