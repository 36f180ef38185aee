import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct NoSidecarRuleTests {
  @Test(arguments: [nil, "True", "", "false"] as [JSONValue?])
  func aPodThatNamesTheKeyIsReportedUnlessItOptsOut(optIn: JSONValue?) throws {
    var runner = RuleRunner(NoSidecarRule())
    runner.view.podsWithoutSidecar = [try WatchedPods.withoutSidecar(optIn: optIn)].compactMap(
      \.self)
    #expect(runner.decide().contains("a notOptedIn") == (optIn != "false"))
  }

  @Test(arguments: [true, false])
  func aWorkloadIsReportedIfOnlyItsOwnMetadataHasTheAnnotations(isInTemplate: Bool) throws {
    let identity = WatchedPods.identity
    let annotations: JSONValue = [identity.guardAnnotation: "true", identity.keyAnnotation: "k"]
    let object: JSONValue = [
      "metadata": ["namespace": "demo", "name": "web", "uid": "web", "annotations": annotations],
      "spec": ["template": ["metadata": ["annotations": isInTemplate ? annotations : [:]]]],
    ]
    let request = try GuardRequest(
      JSONDocument(parsing: object.encoded).root, kind: .deployment, of: identity)
    var runner = RuleRunner(NoSidecarRule())
    runner.view.guardRequests = [try #require(request)]
    #expect(runner.decide().contains("web notOptedIn") == !isInTemplate)
  }

  @Test func aKeyWhoseGuardIsOffIsReported() {
    var runner = RuleRunner(NoSidecarRule())
    runner.view.isGuardOff = true
    #expect(runner.decide() == ["no series", "k 1"])
  }

  @Test(arguments: [("demo", "k 1"), ("kube-system", "no series")])
  func aPodWithoutASidecarIsReported(namespace: String, series: String) throws {
    var runner = RuleRunner(NoSidecarRule())
    runner.view.podsWithoutSidecar = [
      try #require(try WatchedPods.withoutSidecar(optIn: "true", in: namespace))
    ]
    #expect(runner.decide() == ["a noSidecar", series, "no series"])
    #expect(runner.decide(at: 60) == [series, "no series"])
    #expect(runner.decide(at: 1800) == ["a noSidecar", series, "no series"])
  }
}
