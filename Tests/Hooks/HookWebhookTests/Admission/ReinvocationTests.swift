import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission

/// The API server may reinvoke the webhook with a new request UID, and users copy manifests.
@Suite struct ReinvocationTests {
  private func bind(_ admitted: Admitted, in webhookFixture: AdmissionFixture) async throws {
    let holder = Holder(pod: "app-0", podUID: "uid-0", node: "node-1", since: 1)
    let result = try await webhookFixture.store.memory.renew(
      Example.key, .init(token: admitted.token), as: holder, ttl: .seconds(60),
      deadline: .zero)
    guard case .renewed = result else { throw UnexpectedStoreResult() }
  }

  @Test(arguments: ["app-0", nil])
  func reinvocationChangesNothing(name: String?) async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod(name: name))
    // Another webhook came in between and put its own container in front.
    var pod = first.pod
    pod["spec"]?["initContainers"] = [Pods.container("istio-init"), first.sidecar]
    let second = try await webhookFixture.create(pod, ["uid": "another"])
    #expect(second.outcome == .reinvoked)
    #expect(second.response.denial == nil && second.response.patch == nil)
    #expect(second.claim == nil && second.key == Example.key)
    #expect(try await webhookFixture.store.owner(Example.key)?.record.token == first.token)
    #expect(webhookFixture.store.calls == [.acquire, .inspect])
  }

  @Test func aCopyOfARunningPodIsDenied() async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod())
    try await bind(first, in: webhookFixture)
    var copy = first.pod
    copy["metadata"]?["name"] = "copy"
    let verdict = try await webhookFixture.create(copy)
    #expect(verdict.outcome == .taken)
    #expect(verdict.response.denial?.message.contains("Pod app-0 on node node-1") == true)
  }

  @Test func aCopyUnderTheSameNameIsDeniedToo() async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod())
    try await bind(first, in: webhookFixture)
    #expect(try await webhookFixture.create(first.pod).outcome == .taken)
  }

  /// The token is unbound still, but was given to a Pod with another name.
  @Test(arguments: ["app-0", nil])
  func aCopyMadeBeforeTheSidecarStartedIsDenied(name: String?) async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod(name: name))
    var copy = first.pod
    copy["metadata"]?["name"] = name == nil ? "app-x7k2p" : "copy"
    #expect(try await webhookFixture.create(copy).outcome == .taken)
  }

  /// The name `app-` differs from the `generateName` prefix `app-`.
  @Test func nameDoesNotMatchAGenerateNamePrefix() async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod(name: nil))
    var copy = first.pod
    copy["metadata"]?["name"] = "app-"
    #expect(try await webhookFixture.create(copy).outcome == .taken)
  }

  @Test func aCopyForAnotherKeyGetsALockOfThatKey() async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod())
    var copy = first.pod
    copy["metadata"]?["annotations"]?[Pods.domain + "/key"] = "other"
    let second = try await webhookFixture.admit(copy)
    #expect(second.verdict.outcome == .granted && second.token != first.token)
    #expect(second.sidecar["args"]?[1] == "demo/other")
    #expect(try await webhookFixture.store.owner(Example.key)?.record.token == first.token)
  }

  @Test func aCopyIntoAnotherNamespaceGetsALockThere() async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod())
    let second = try await webhookFixture.admit(first.pod, ["namespace": "other"])
    #expect(second.verdict.outcome == .granted && second.token != first.token)
  }

  /// The copy's sidecar is replaced in place.
  @Test func theStaleSidecarOfACopyIsReplacedWhenTheLockIsFree() async throws {
    let webhookFixture = AdmissionFixture()
    var spec: [String: JSONValue] = [:]
    spec["initContainers"] = [Pods.container("migrate")]
    let first = try await webhookFixture.admit(Pods.pod(spec: spec))
    webhookFixture.time.advance(by: .seconds(120))
    let second = try await webhookFixture.admit(first.pod)
    #expect(second.verdict.outcome == .granted && second.token != first.token)
    let text = String(decoding: second.pod.encoded, as: UTF8.self)
    #expect(!text.contains(first.token.text) && !text.contains(first.token.publicID))
    #expect(
      second.pod.names(of: "initContainers") == ["exactly-one-pod-sidecar", "migrate"])
    #expect(second.pod.label(Pods.domain + "/lock-id") == second.token.publicID)
    #expect(second.pod.annotation(Pods.domain + "/fencing-token") == "2")
  }

  @Test(arguments: [
    [], ["sidecar"], ["sidecar", "demo/k"], ["webhook", "demo/k", "token"],
    ["sidecar", "demo/other", "token"], ["sidecar", "demo/k", ""], ["sidecar", "demo/k", "token"],
  ])
  func aForgedSidecarIsReplaced(arguments: [String]) async throws {
    let webhookFixture = AdmissionFixture()
    let forged = Pods.container(
      "exactly-one-pod-sidecar",
      ["args": .array(arguments.map { .string($0) }), "command": ["/bin/true"]])
    var pod = Pods.pod()
    pod["spec"]?["initContainers"] = [forged]
    let admitted = try await webhookFixture.admit(pod)
    #expect(admitted.verdict.outcome == .granted)
    #expect(admitted.sidecar["image"] == "hook:1" && admitted.sidecar["command"] == nil)
    #expect(admitted.pod.names(of: "initContainers") == ["exactly-one-pod-sidecar"])
    webhookFixture.store.releaseInBackground(
      Example.key, token: admitted.token, podUID: nil)
    try await webhookFixture.occupy()
    #expect(try await webhookFixture.create(pod).outcome == .taken)
  }

  @Test func forgeriesInBothListsLeaveOneSidecarFirst() async throws {
    let forged = Pods.container("exactly-one-pod-sidecar")
    var pod = Pods.pod()
    pod["spec"]?["initContainers"] = [Pods.container("a"), forged, Pods.container("b"), forged]
    pod["spec"]?["containers"] = [forged, Pods.container("app"), forged]
    let admitted = try await AdmissionFixture().admit(pod)
    #expect(
      admitted.pod.names(of: "initContainers") == ["exactly-one-pod-sidecar", "a", "b"])
    #expect(admitted.pod.names(of: "containers") == ["app"])
  }

  @Test func aForgeryInTheWrongListIsMoved() async throws {
    var pod = Pods.pod()
    pod["spec"]?["containers"] = [
      Pods.container("exactly-one-pod-sidecar"), Pods.container("app"),
    ]
    let admitted = try await AdmissionFixture().admit(pod)
    #expect(admitted.pod.names(of: "initContainers") == ["exactly-one-pod-sidecar"])
    #expect(admitted.pod.names(of: "containers") == ["app"])
  }

  @Test(arguments: [true, false], [true, false])
  func aChangedSidecarStaysUnlessTheClientSentIt(isWaiting: Bool, isSent: Bool) async throws {
    let fixture = AdmissionFixture()
    if isWaiting { try await fixture.occupy() }
    var pod = try await fixture.admit(Pods.pod(annotations: ["policy": "wait"])).pod
    pod.editContainer("exactly-one-pod-sidecar") { $0["image"] = "other.test/hook:1" }
    var fields: JSONValue = ["f:containers": [#"k:{"name":"app"}"#: [:]]]
    if isSent { fields["f:initContainers"] = [#"k:{"name":"exactly-one-pod-sidecar"}"#: [:]] }
    pod["metadata"]?["managedFields"] = [["fieldsV1": ["f:spec": fields]]]
    let second = try await fixture.admit(pod)
    #expect(second.sidecar["image"]?.string == (isSent ? "hook:1" : "other.test/hook:1"))
    #expect((second.pod == pod) == !isSent)
    // Otherwise the webhook entry `fail-closed` would refuse the Pod.
    if isSent { fields["f:initContainers"] = [:] }
    #expect(second.pod["metadata"]?["managedFields"] == [["fieldsV1": ["f:spec": fields]]])
  }

  /// A waiting Pod's token is not stored, so without `managedFields` a reinvocation looks like a
  /// copy. Its sidecar is replaced in place, with a new token or with the lock.
  @Test func aWaitingPodIsTreatedLikeAnyOtherTheSecondTime() async throws {
    let webhookFixture = AdmissionFixture()
    try await webhookFixture.occupy()
    let first = try await webhookFixture.admit(Pods.pod(annotations: ["policy": "wait"]))
    var pod = first.pod
    pod["spec"]?["initContainers"] = [Pods.container("istio-init"), first.sidecar]
    let second = try await webhookFixture.admit(pod)
    #expect(second.verdict.outcome == .waiting)
    #expect(
      second.pod.names(of: "initContainers") == ["istio-init", "exactly-one-pod-sidecar"])
    webhookFixture.time.advance(by: .seconds(45))
    let third = try await webhookFixture.admit(second.pod)
    #expect(third.verdict.outcome == .granted)
    #expect(third.pod.annotation(Pods.domain + "/fencing-token") == "2")
  }

  @Test(arguments: ["$(POD_NAME", "a$$b", "$", "\u{0600}$(POD_NAME", "$\u{0301}$(X"])
  func keysWithDollarsAreRecognised(key: String) async throws {
    let webhookFixture = AdmissionFixture()
    let first = try await webhookFixture.admit(Pods.pod(key: key))
    #expect(try await webhookFixture.create(first.pod).outcome == .reinvoked)
  }
}
