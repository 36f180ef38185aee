import JSON
import PodContract
import Testing

@testable import HookAdmission

@Suite("Admission: the bare Pods that the queue takes")
struct QueuedPodTests {
  private static let restartsOnSuccess: JSONValue = [
    ["action": "Restart", "exitCodes": ["operator": "In", "values": [0]]]
  ]

  /// The fields of a second container, whether that is guarded, and whether the Pod is queued.
  static let cases: [([String: JSONValue], Bool, Bool)] = [
    ([:], true, true), (["restartPolicy": "OnFailure"], true, true),
    (["restartPolicy": "Always"], true, false), (["restartPolicy": "Always"], false, true),
    (["restartPolicy": "Never", "restartPolicyRules": restartsOnSuccess], true, false),
  ]

  @Test(arguments: cases)
  func areThoseThatCanComplete(fields: [String: JSONValue], isGuarded: Bool, isQueued: Bool)
    async throws
  {
    let pod = Pods.pod(
      annotations: ["policy": "wait", "unguarded-containers": isGuarded ? nil : "second"],
      spec: [
        "restartPolicy": "Never",
        "containers": [Pods.container("app"), Pods.container("second", fields)],
      ])
    var fixture = AdmissionFixture()
    fixture.hook.queuedCount = { _ in 0 }
    let labels = try await fixture.admit(pod).pod["metadata"]?["labels"]
    #expect((labels?[fixture.identity.queueLabel] != nil) == isQueued)
  }
}
