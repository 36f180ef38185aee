import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Controller: whether a container can run again")
struct RestartRuleTests {
  private static func rules(_ relation: String, _ code: Int, action: String = "Restart")
    -> JSONValue
  {
    let codes: JSONValue = ["operator": .string(relation), "values": [.number(String(code))]]
    return [["action": .string(action), "exitCodes": codes]]
  }

  /// A Pod with `restartPolicy: Never`, in which an unguarded container runs beside the application.
  private func pod(
    _ application: WatchedPods.Report, policy: String = "Never", rules: JSONValue? = nil,
    otherRules: JSONValue? = nil
  ) throws -> ManagedPod {
    try .running(owner: "Job/report") { pod in
      var app: JSONValue = ["name": "app", "restartPolicy": .string(policy)]
      app["command"] = [.string(WatchedPods.identity.supervisorPath), "run"]
      app["restartPolicyRules"] = rules
      var other: JSONValue = ["name": "other", "restartPolicy": "Never"]
      other["restartPolicyRules"] = otherRules
      var status = application.status("app")
      if case .crashing = application { status["lastState"] = ["terminated": ["exitCode": 7]] }
      pod["spec"]?["restartPolicy"] = "Never"
      pod["spec"]?["containers"] = [app, other]
      pod["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
      pod["status"]?["containerStatuses"] = [status, WatchedPods.Report.running.status("other")]
    }
  }

  @Test(arguments: [WatchedPods.Report.terminated(7), .crashing, .terminated(0)])
  func aRuleThatRestartsCountsLikeOnFailure(state: WatchedPods.Report) throws {
    let expected = try pod(state, policy: "OnFailure")
    #expect(expected.application != .failed)
    #expect(try pod(state, rules: Self.rules("In", 7)) == expected)
    #expect(try pod(state, rules: Self.rules("NotIn", 0)) == expected)
  }

  @Test func anExitThatNoRuleMatchesIsFinal() throws {
    let pod = try pod(.terminated(1), rules: Self.rules("In", 7))
    #expect(pod.application == .failed)
    #expect(pod.hasFinished)
  }

  @Test func anApplicationHasNotFinishedWhileAnotherContainerCanRestartIt() throws {
    let pod = try pod(
      .terminated(0), otherRules: Self.rules("In", 7, action: "RestartAllContainers"))
    #expect(pod.application == .hasRun)
    #expect(!pod.hasFinished)
  }

  @Test func aContainerThatRestartsAfterASuccessNeverCompletes() throws {
    #expect(try pod(.running, policy: "Always").isPermanent)
    #expect(try pod(.running, rules: Self.rules("In", 0)).isPermanent)
    #expect(try !pod(.running, rules: Self.rules("In", 7)).isPermanent)
  }

  /// The rule's operator and exit code, and whether it restarts the container when the supervisor exits.
  @Test(arguments: [("NotIn", 0, true), ("In", 7, false)])
  func admissionCountsOnARuleOnlyIfThatCoversTheSupervisor(
    relation: String, code: Int, restarts: Bool
  ) async throws {
    let fields: [String: JSONValue] = [
      "startupProbe": ["exec": ["command": ["check"]]], "restartPolicy": "Never",
      "restartPolicyRules": Self.rules(relation, code),
    ]
    let admitted = try await AdmissionFixture().admit(
      Pods.app(fields, spec: ["restartPolicy": "Never"]))
    #expect(admitted.pod.command()?.contains("--after-fence") == restarts)
  }
}
