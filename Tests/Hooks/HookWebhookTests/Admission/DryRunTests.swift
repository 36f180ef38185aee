import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

@Suite struct DryRunTests {
  private static let dry: [String: JSONValue] = ["dryRun": true]
  private static let placeholder = String(repeating: "0", count: 32)

  private func replacing(_ text: String, by other: String, in pod: JSONValue) throws -> JSONValue {
    try JSONValue(
      parsing: String(decoding: pod.encoded, as: UTF8.self).split(
        separator: text, omittingEmptySubsequences: false
      ).joined(separator: other))
  }

  /// The recorded dry run and the recorded request for the same Pod differ in that flag only.
  @Test func patchMatchesTheRealRequestExceptForTheToken() async throws {
    let dryReview = try Reviews.recorded("dry-run-pod")
    let review = try Reviews.recorded("generate-name-pod")
    let webhookFixture = AdmissionFixture(images: StubImages(["nginx": (["/ep"], [])]))
    let dryRunResult = try await webhookFixture.review(dryReview)
    #expect(dryRunResult.outcome == .dryRun && dryRunResult.claim == nil)
    #expect(webhookFixture.store.calls == [.inspect])
    let real = try await webhookFixture.review(review)
    let before = try #require(review["request"]?["object"])
    let dryPod = try Admitted(
      dryRunResult, try #require(dryReview["request"]?["object"]), webhookFixture.identity)
    let realPod = try Admitted(real, before, webhookFixture.identity)
    #expect(dryPod.token.text == Self.placeholder)
    var expected = try replacing(dryPod.token.text, by: realPod.token.text, in: dryPod.pod)
    expected = try replacing(dryPod.token.publicID, by: realPod.token.publicID, in: expected)
    // The two were sent at different seconds.
    expected["metadata"]?["managedFields"] = realPod.pod["metadata"]?["managedFields"]
    #expect(realPod.pod.differences(from: expected) == [])
    #expect(dryRunResult.response.warnings == real.response.warnings)
  }

  @Test func heldLockIsAlsoDenied() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    let dry = try await webhookFixture.create(Pods.pod(), Self.dry)
    let real = try await webhookFixture.create(Pods.pod())
    #expect(dry.outcome == .taken)
    #expect(dry.response.denial == real.response.denial)
  }

  @Test func podThatWouldWaitIsAdmitted() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    let admitted = try await webhookFixture.admit(
      Pods.pod(annotations: ["policy": "wait", "fencing-token": "3"]), Self.dry)
    #expect(admitted.token.text == Self.placeholder)
    #expect(admitted.pod.annotation(Pods.domain + "/fencing-token") == nil)
    #expect(webhookFixture.store.calls == [.inspect])
  }

  @Test func theFencingTokenIsTheNextOne() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    webhookFixture.time.advance(by: .seconds(45))
    let admitted = try await webhookFixture.admit(Pods.pod(), Self.dry)
    #expect(admitted.pod.annotation(Pods.domain + "/fencing-token") == "2")
  }

  @Test func invalidAnnotationsAreAlsoDenied() async throws {
    let verdict = try await AdmissionFixture().create(Pods.pod(expiration: "0"), Self.dry)
    #expect(verdict.response.denial?.message.hasPrefix("valid expiration is not set") == true)
  }

  @Test func aReinvocationInTheSameDryRunAddsNothing() async throws {
    let webhookFixture = AdmissionFixture()
    let admitted = try await webhookFixture.admit(Pods.pod(), Self.dry)
    let second = try await webhookFixture.create(admitted.pod, Self.dry)
    #expect(second.outcome == .reinvoked && second.response.patch == nil)
    #expect(!webhookFixture.store.calls.contains(.acquire))
  }

  /// A user may save the output of a dry run and apply it later.
  @Test func theOutputOfADryRunGetsALockOfItsOwnWhenItIsCreated() async throws {
    let webhookFixture = AdmissionFixture()
    let dryRunResult = try await webhookFixture.admit(Pods.pod(), Self.dry)
    let created = try await webhookFixture.admit(dryRunResult.pod)
    #expect(created.verdict.outcome == .granted)
    #expect(created.token.text != Self.placeholder)
    #expect(created.pod.names(of: "initContainers") == ["exactly-one-pod-sidecar"])
    #expect(
      try await webhookFixture.store.owner(Example.key)?.record.token == created.token)
  }

  @Test func theOutputOfADryRunIsDeniedInAnotherOneWhileTheLockIsTaken() async throws {
    let webhookFixture = AdmissionFixture()
    let dryRunResult = try await webhookFixture.admit(Pods.pod(), Self.dry)
    try await webhookFixture.occupy()
    #expect(try await webhookFixture.create(dryRunResult.pod, Self.dry).outcome == .taken)
  }
}
