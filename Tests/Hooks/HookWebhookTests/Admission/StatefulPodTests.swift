import Core
import JSON
import Kubernetes
import PodContract
import PodInjection
import TestSupport
import Testing

@testable import HookAdmission
@testable import HookFacts
@testable import HookTestSupport

@Suite("Admission: Pods with disks, and keys for each Pod")
struct StatefulPodTests {
  private static let gate = Pods.domain + "/disks"

  private func pod(
    _ name: String = "db-0", of kind: String? = "StatefulSet", key: String = "k",
    hasClaim: Bool = true
  ) -> JSONValue {
    let claim: JSONValue = ["name": "data", "persistentVolumeClaim": ["claimName": "data"]]
    var pod = Pods.pod(name: name, key: key, spec: hasClaim ? ["volumes": [claim]] : [:])
    if let kind {
      pod["metadata"]?["ownerReferences"] = [
        ["kind": .string(kind), "name": "db", "controller": true]
      ]
    }
    return pod
  }

  private func fixture(mayHaveRevokedMounts: Bool = true) -> AdmissionFixture {
    var fixture = AdmissionFixture()
    fixture.hook.mayHaveRevokedMounts = { mayHaveRevokedMounts }
    return fixture
  }

  @Test(arguments: ["StatefulSet", "ReplicaSet"])
  func aPodWithAClaimIsGatedOnceWhileANodeMayHaveARevokedMount(kind: String) async throws {
    let fixture = fixture()
    let first = try await fixture.admit(pod(of: kind))
    #expect(first.pod.names(of: "schedulingGates") == [Self.gate])
    #expect(try await fixture.admit(first.pod).pod.names(of: "schedulingGates") == [Self.gate])
  }

  @Test func noOtherPodIsGated() async throws {
    for other in [pod(hasClaim: false), pod(of: nil), pod(of: "DaemonSet")] {
      #expect(try await fixture().admit(other).pod.names(of: "schedulingGates") == [])
    }
    let healthy = fixture(mayHaveRevokedMounts: false)
    #expect(try await healthy.admit(pod()).pod.names(of: "schedulingGates") == [])
  }

  @Test func aRolloutsPodGetsBothGates() async throws {
    var fixture = fixture()
    let old = try ManagedPod.ofRevision(1, "old", isReady: true)
    fixture.hook.existingPods = { _ in [old] }
    var successor = Pods.pod(labels: ["pod-template-hash": "2"], owner: "web-2")
    successor["spec"]?["volumes"] = pod()["spec"]?["volumes"]
    let gates = try await fixture.admit(successor).pod.names(of: "schedulingGates")
    #expect(gates == [Pods.domain + "/queue", Self.gate])
  }

  @Test func eachPodOfAStatefulSetGetsItsOwnLock() async throws {
    let fixture = fixture(mayHaveRevokedMounts: false)
    for name in ["db-0", "db-1"] {
      let admitted = try await fixture.admit(pod(name, key: "shard-$(POD_NAME)"))
      #expect(admitted.verdict.outcome == .granted)
      #expect(admitted.verdict.key?.key == "shard-\(name)")
      #expect(admitted.pod.annotation(Pods.domain + "/key") == "shard-\(name)")
      #expect(try await fixture.admit(admitted.pod).verdict.outcome == .reinvoked)
    }
  }

  @Test(arguments: [nil, "ReplicaSet", "Job", "DaemonSet"])
  func noOtherPodCanUseItsName(kind: String?) async throws {
    try await fixture().expectDenial(
      of: pod(of: kind, key: "$(POD_NAME)"), "only a StatefulSet's key", .invalidKey)
  }

  @Test(arguments: ["$(HOSTNAME)", "$(pod_name)", "$(POD_NAME)-$(X)", "$($(POD_NAME))", "$()"])
  func anyOtherVariableIsRefused(key: String) async throws {
    try await fixture().expectDenial(of: pod(key: key), "the only variable", .invalidKey)
  }

  @Test func aKeyThatThePodsNameMakesTooLongIsRefused() async throws {
    let key = String(repeating: "$(POD_NAME)", count: 100)
    try await fixture().expectDenial(
      of: pod(String(repeating: "x", count: 60), key: key), "with the Pod's name", .invalidKey)
  }

  @Test(arguments: [WorkloadKind.statefulSet, .deployment])
  func onlyAStatefulSetCanChangeToAKeyForEachPod(kind: WorkloadKind) async throws {
    let fixture = fixture()
    func workload(key: String) -> JSONValue {
      ["metadata": ["name": "db"], "spec": ["replicas": 3, "template": Pods.pod(key: key)]]
    }
    let review = Reviews.creation(
      of: workload(key: "$(POD_NAME)"), ["operation": "UPDATE", "oldObject": workload(key: "k")])
    let response = await WorkloadAdmission(pods: fixture.hook)
      .review(try Reviews.request(review), kind: kind, deadline: fixture.time.now + .seconds(4))
    #expect((response.denial == nil) == (kind == .statefulSet))
    // The members that still share the old key run beside those that have their own.
    #expect(
      response.warnings.map { $0.contains("can overlap") } == (kind == .statefulSet ? [true] : []))
  }
}
