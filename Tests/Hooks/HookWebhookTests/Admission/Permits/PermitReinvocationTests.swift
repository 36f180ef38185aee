import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

@Suite struct PermitReinvocationTests {
  private func bind(_ admitted: Admitted, in webhookFixture: PermitAdmissionFixture) async throws {
    let holder = Holder(pod: "app-0", podUID: "uid-0", node: "node-1", since: 1)
    let result = try await webhookFixture.queue.memory.renew(
      Example.key, token: admitted.token, as: holder, deadline: .zero)
    try #require(result == .alive)
  }

  /// The Pod's own claim is recognized even if it is the last permit.
  @Test(arguments: ["app-0", nil])
  func reinvocationChangesNothing(name: String?) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod(name: name, length: "1"))
    var pod = first.pod
    pod["spec"]?["initContainers"] = [Pods.container("istio-init"), first.sidecar]
    let second = try await webhookFixture.create(pod, ["uid": "another"])
    #expect(second.outcome == .reinvoked && second.claim == nil)
    #expect(second.response.denial == nil && second.response.patch == nil)
    #expect(try await webhookFixture.queue.inFlight().map(\.token) == [first.token])
    #expect(webhookFixture.queue.calls == [.counts, .counts, .reconcile, .pop, .permit])
  }

  @Test(arguments: ["app-0", "copy"])
  func aCopyOfARunningPodGetsAPermitOfItsOwn(name: String) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod())
    try await bind(first, in: webhookFixture)
    var copy = first.pod
    copy["metadata"]?["name"] = .string(name)
    let second = try await webhookFixture.admit(copy)
    #expect(second.verdict.outcome == .granted && second.token != first.token)
    let text = String(decoding: second.pod.encoded, as: UTF8.self)
    #expect(!text.contains(first.token.text) && !text.contains(first.token.publicID))
    #expect(second.pod.names(of: "initContainers") == ["at-least-semaphore-pod-sidecar"])
    let permits = try await webhookFixture.queue.inFlight()
    #expect(permits.count == 2)
    #expect(permits.first { $0.token == first.token }?.holder?.podUID == "uid-0")
    #expect(try await webhookFixture.create(copy).outcome == .exhausted)
  }

  /// The claim has been reclaimed, so its token is invalid.
  @Test func expiredClaimIsReplaced() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod(length: "1"))
    webhookFixture.time.advance(by: .seconds(121))
    try await webhookFixture.queue.settleNow(length: 1)
    let second = try await webhookFixture.admit(first.pod)
    #expect(second.verdict.outcome == .granted && second.token != first.token)
    #expect(try await webhookFixture.queue.inFlight().map(\.token) == [second.token])
  }
}
