import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// Requests that do not concern the hook are allowed without using the store.
@Suite struct UnguardedPodTests {
  private func expectUntouched(_ review: JSONValue) async throws {
    let webhookFixture = AdmissionFixture()
    webhookFixture.store.fail(.acquire, .inspect)
    let verdict = try await webhookFixture.review(review)
    #expect(verdict.response.denial == nil)
    #expect(verdict.response.patch == nil)
    #expect(verdict.response.warnings == [])
    #expect(verdict.outcome == .notGuarded)
    #expect(verdict.key == nil && verdict.claim == nil)
    #expect(webhookFixture.store.calls == [])
  }

  @Test(arguments: [
    "configmap-create", "plain-pod-no-annotations", "pod-update", "pod-delete",
    // A Pod of another hook.
    "statefulset-pod-semaphore", "cronjob-pod-semaphore-unicode-args",
  ])
  func recorded(name: String) async throws {
    try await expectUntouched(try Reviews.recorded(name))
  }

  @Test(arguments: ["UPDATE", "DELETE", "CONNECT", "create"])
  func onlyCreationCounts(operation: String) async throws {
    try await expectUntouched(
      Reviews.creation(of: Pods.pod(), ["operation": .string(operation)]))
  }

  @Test func podKindInAnotherGroupIsIgnored() async throws {
    try await expectUntouched(
      Reviews.creation(
        of: Pods.pod(), ["kind": ["group": "example.test", "version": "v1", "kind": "Pod"]]))
  }

  @Test func bindingIsIgnored() async throws {
    try await expectUntouched(
      Reviews.creation(
        of: Pods.pod(), ["kind": ["group": "", "version": "v1", "kind": "Binding"]]))
  }

  @Test(arguments: ["false", "True", "TRUE", "yes", "1", "", " true", "true ", "\"true\""])
  func onlyTrueEnablesTheHook(value: String) async throws {
    try await expectUntouched(
      Reviews.creation(of: Pods.pod(annotations: ["exactly-one-pod": .string(value)])))
  }

  @Test func aBooleanIsNotTheTextTrue() async throws {
    try await expectUntouched(
      Reviews.creation(of: Pods.pod(annotations: ["exactly-one-pod": true])))
  }

  /// The kubelet runs a static Pod regardless of its mirror Pod's admission.
  @Test func aMirrorPod() async throws {
    try await expectUntouched(
      Reviews.creation(of: Pods.pod(annotations: ["kubernetes.io/config.mirror": "hash"])))
  }

  @Test(arguments: [nil, "blue"])
  func anotherVariantsPod(mine: String?) async throws {
    let webhookFixture = AdmissionFixture(variant: mine)
    let verdict = try await webhookFixture.create(Pods.pod(variant: mine == nil ? "blue" : nil))
    #expect(verdict.outcome == .notGuarded && webhookFixture.store.calls == [])
  }

  @Test func aPodWithoutMetadata() async throws {
    try await expectUntouched(Reviews.creation(of: ["kind": "Pod", "spec": [:]]))
  }

  @Test func anObjectThatIsMissing() async throws {
    try await expectUntouched(Reviews.creation(of: .null))
  }
}
