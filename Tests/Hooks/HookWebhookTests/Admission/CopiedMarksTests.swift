import JSON
import JSONPatchSupport
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookFacts
@testable import HookTestSupport
@testable import HookAdmission

@Suite("Admission: Pods and Jobs that bring the hook's marks along")
struct CopiedMarksTests {
  private let fixture = AdmissionFixture()
  private var identity: HookIdentity { fixture.identity }

  private var marks: JSONValue {
    [
      "app": "web", identity.managedLabel: "true", identity.lockIDLabel: "stale",
      identity.holderLabel: "true", identity.conditionLabel: "deferred",
      identity.queueLabel: "waiting",
    ]
  }

  private func marked(_ pod: JSONValue) -> JSONValue {
    var pod = pod
    pod["metadata"]?["labels"] = marks
    pod["spec"]?["schedulingGates"] = [["name": .string(identity.queueLabel)], ["name": "other"]]
    return pod
  }

  private func apply(_ response: AdmissionResponse, to object: JSONValue) throws -> JSONValue {
    guard let patch = response.patch else { return object }
    return try JSONPatch.apply(JSONValue(parsing: patch), to: object)
  }

  private func create(job: JSONValue) async throws -> JSONValue {
    let response = await WorkloadAdmission(pods: fixture.hook).review(
      try Reviews.request(Reviews.creation(of: job)), kind: .job,
      deadline: fixture.time.now + .seconds(4))
    return try apply(response, to: job)
  }

  @Test func aGuardedPodGetsNewMarks() async throws {
    let admitted = try await fixture.admit(marked(Pods.pod()))
    let labels = admitted.pod["metadata"]?["labels"]
    #expect(labels?[identity.lockIDLabel]?.string == admitted.token.publicID)
    #expect(labels?[identity.conditionLabel] == nil)
    #expect(labels?[identity.queueLabel] == nil)
    #expect(labels?[identity.holderLabel] == nil)
    #expect(admitted.pod["spec"]?["schedulingGates"] == [["name": "other"]])
  }

  @Test func aCopyWithAPendingClaimCannotChooseItsMarks() async throws {
    let first = try await fixture.admit(Pods.pod())
    let labels = try await fixture.admit(marked(first.pod)).pod["metadata"]?["labels"]
    #expect(labels?[identity.lockIDLabel]?.string == first.token.publicID)
    #expect(labels?[identity.conditionLabel] == nil)
  }

  @Test func anUnguardedPodLosesItsMarks() async throws {
    let pod = marked(Pods.pod(annotations: ["exactly-one-pod": "false"]))
    let created = try apply(await fixture.create(pod).response, to: pod)
    #expect(created["metadata"]?["labels"] == ["app": "web"])
    #expect(created["spec"]?["schedulingGates"] == [["name": "other"]])
  }

  @Test func aPodOfAnUnguardedReplicaSetIsLeftToThePolicy() async throws {
    var pod = marked(Pods.pod(annotations: ["exactly-one-pod": "false"]))
    pod["metadata"]?["ownerReferences"] = [["kind": "ReplicaSet", "controller": true]]
    #expect(try await fixture.create(pod).response.patch == nil)
  }

  @Test func anUnguardedJobAndItsTemplateLoseTheirMarks() async throws {
    let created = try await create(job: [
      "metadata": ["labels": marks], "spec": ["template": ["metadata": ["labels": marks]]],
    ])
    #expect(created["metadata"]?["labels"] == ["app": "web"])
    #expect(created["spec"]?["template"]?["metadata"]?["labels"] == ["app": "web"])
  }

  @Test(arguments: [("waiting", true), ("admitted", false)])
  func onlyAWaitingJobKeepsItsLabelUntilTheQueueWorks(state: String, isKept: Bool) async throws {
    let labels: JSONValue = [identity.queueLabel: .string(state)]
    let created = try await create(job: [
      "metadata": ["labels": labels], "spec": ["suspend": true, "template": Pods.pod()],
    ])
    #expect((created["metadata"]?["labels"] == labels) == isKept)
  }
}
