import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite struct PermitReinvocationTests {
  private func bind(_ admitted: Admitted, in webhookFixture: PermitAdmissionFixture) async throws {
    let holder = Holder(pod: "app-0", podUID: "uid-0", node: "node-1", since: 1)
    let result = try await webhookFixture.queue.memory.heartbeat(
      Example.key, token: admitted.token, as: holder, deadline: .zero)
    try #require(result == .alive)
  }

  @Test(arguments: ["app-0", nil])
  func reinvocationChangesNothing(name: String?) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod(name: name))
    var pod = first.pod
    pod["spec"]?["initContainers"] = [Pods.container("istio-init"), first.sidecar]
    let second = try await webhookFixture.create(pod, ["uid": "another"])
    #expect(second.outcome == .reinvoked && second.claim == nil)
    #expect(second.response.denial == nil && second.response.patch == nil)
    #expect(try await webhookFixture.queue.inFlight().map(\.token) == [first.token])
    #expect(webhookFixture.queue.calls == [.reconcile, .pop, .permit])
  }

  /// The Pod's own claim is recognized even if it is the last permit.
  @Test func theLastPermitIsRecognised() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod(length: "1"))
    #expect(try await webhookFixture.create(first.pod).outcome == .reinvoked)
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

  /// The claim is unbound still, but was taken for a Pod with another name.
  @Test(arguments: ["app-0", nil])
  func aCopyMadeBeforeTheSidecarStartedIsNotTheSamePod(name: String?) async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod(name: name, length: "1"))
    var copy = first.pod
    copy["metadata"]?["name"] = name == nil ? "app-x7k2p" : "copy"
    #expect(try await webhookFixture.create(copy).outcome == .exhausted)
  }

  @Test func aCopyForAnotherKeyGetsAPermitOfThatKey() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let first = try await webhookFixture.admit(Pods.permitPod())
    var copy = first.pod
    copy["metadata"]?["annotations"]?["\(Pods.permitDomain)/key"] = "other"
    let second = try await webhookFixture.admit(copy)
    #expect(second.verdict.outcome == .granted && second.sidecar["args"]?[1] == "demo/other")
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

  @Test(arguments: [
    [], ["sidecar", "demo/k"], ["webhook", "demo/k", "token"], ["sidecar", "demo/other", "token"],
    ["sidecar", "demo/k", ""], ["sidecar", "demo/k", "token"],
  ])
  func aForgedSidecarIsReplaced(arguments: [String]) async throws {
    let webhookFixture = PermitAdmissionFixture()
    var pod = Pods.permitPod(length: "1")
    pod["spec"]?["initContainers"] = [
      Pods.container(
        "at-least-semaphore-pod-sidecar",
        ["args": .array(arguments.map { .string($0) }), "command": ["/bin/true"]])
    ]
    let admitted = try await webhookFixture.admit(pod)
    #expect(admitted.verdict.outcome == .granted)
    #expect(admitted.sidecar["image"] == "hook:1" && admitted.sidecar["command"] == nil)
    #expect(try await webhookFixture.create(pod).outcome == .exhausted)
  }

  /// A waiting Pod's token is not stored, so its reinvocation looks like a new request.
  @Test func aWaitingPodIsTreatedLikeAnyOtherTheSecondTime() async throws {
    let webhookFixture = PermitAdmissionFixture()
    let others = try await webhookFixture.queue.occupy(length: 2)
    let first = try await webhookFixture.admit(Pods.permitPod(annotations: ["policy": "wait"]))
    let second = try await webhookFixture.admit(first.pod)
    #expect(second.verdict.outcome == .waiting)
    webhookFixture.queue.releaseOccupied(others[0], of: 1)
    let third = try await webhookFixture.admit(second.pod)
    #expect(third.verdict.outcome == .granted)
    #expect(third.pod.names(of: "initContainers") == ["at-least-semaphore-pod-sidecar"])
  }
}
