import Core
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookFacts
@testable import HookAdmission
@testable import PodInjection

/// The sidecar's values under LimitRanges, ResourceQuotas and assigned users. The end-to-end tests
/// check that a real API server accepts them.
@Suite struct NamespacePolicyTests {
  private static let burstable: JSONValue = [
    "requests": ["cpu": "100m", "memory": "128Mi"], "limits": ["cpu": "200m", "memory": "256Mi"],
  ]

  private func node(_ value: JSONValue) throws -> JSONNode {
    try JSONDocument(parsing: value.encoded).root
  }

  private func limitRange(_ item: JSONValue) throws -> ResourcePolicy {
    try ResourcePolicy(limitRange: node(["metadata": ["name": "a"], "spec": ["limits": [item]]]))
  }

  private func quota(
    _ hard: JSONValue, used: JSONValue = [:], spec: JSONValue = [:]
  ) throws -> ResourcePolicy {
    try ResourcePolicy(
      quota: node([
        "metadata": ["name": "a"], "spec": spec, "status": ["hard": hard, "used": used],
      ]))
  }

  private func fixture(_ policies: ResourcePolicy...) -> AdmissionFixture {
    var fixture = AdmissionFixture()
    fixture.hook.resourcePolicies = { $0 == "demo" ? policies : [] }
    return fixture
  }

  private func pod(
    _ resources: JSONValue = burstable, spec: [String: JSONValue] = [:]
  ) -> JSONValue {
    Pods.app(["resources": resources], spec: spec)
  }

  /// The sidecar's request and limit of a resource.
  private func values(_ admitted: Admitted, _ resource: String) -> [String?] {
    ["requests", "limits"].map { admitted.sidecar["resources"]?[$0]?[resource]?.string }
  }

  @Test(
    arguments: [
      ("250m", 0.25), ("2", 2), ("1.5Gi", 1_610_612_736), ("1k", 1000), ("129e6", 129_000_000),
      ("1E3", 1000), ("8Ei", 1e15), ("-1", 0), ("", 0), ("nan", 0),
    ] as [(String, Double)])
  func quantitiesAreRead(text: String, value: Double) { #expect(Quantity.value(text) == value) }

  @Test func aLimitRangeRaisesAndLowersValues() async throws {
    let policy = try limitRange([
      "type": "Container", "min": ["cpu": "50m", "memory": "64Mi"], "max": ["cpu": "200m"],
    ])
    let admitted = try await fixture(policy).admit(pod())
    #expect(values(admitted, "cpu") == ["50m", "200m"])
    #expect(values(admitted, "memory") == ["64Mi", "64Mi"])
    #expect(admitted.verdict.response.warnings == [])
    let elsewhere = try await fixture(policy).admit(pod(), ["namespace": "other"])
    #expect(values(elsewhere, "cpu") == ["10m", "250m"])
  }

  @Test(arguments: ["Container", "Pod"])
  func aRatioRaisesTheRequest(type: String) async throws {
    let policy = try limitRange(["type": .string(type), "maxLimitRequestRatio": ["cpu": "4500m"]])
    #expect(try await values(fixture(policy).admit(pod()), "cpu") == ["63m", "250m"])
  }

  @Test func theSidecarDoesNotGetTheNamespacesDefaults() async throws {
    let defaults: JSONValue = ["ephemeral-storage": "2Gi", "example.test/gpu": "1"]
    let policy = try limitRange([
      "type": "Container", "default": defaults, "defaultRequest": defaults,
    ])
    let admitted = try await fixture(policy).admit(pod())
    #expect(values(admitted, "ephemeral-storage") == ["1Mi", "64Mi"])
    #expect(values(admitted, "example.test/gpu") == ["0", "0"])
  }

  @Test func theSidecarShrinksToWhatAQuotaHasLeft() async throws {
    let policy = try quota(
      ["limits.cpu": "1", "cpu": "100m", "requests.memory": "144Mi"], used: ["limits.cpu": "700m"])
    let admitted = try await fixture(policy).admit(pod())
    #expect(values(admitted, "cpu") == ["0", "50m"])
    #expect(values(admitted, "memory") == ["16Mi", "32Mi"])
    #expect(admitted.verdict.response.warnings == [])
  }

  @Test(arguments: [["limits.cpu": "100"], ["requests.cpu": "100"]] as [JSONValue])
  func theSidecarLeavesAQuotaToLaterPods(hard: JSONValue) async throws {
    let policy = try quota(hard)
    #expect(try await values(fixture(policy).admit(pod()), "cpu") == ["10m", "50m"])
    let guaranteed = pod(["limits": ["cpu": "1", "memory": "1Gi"]])
    #expect(try await values(fixture(policy).admit(guaranteed), "cpu") == ["50m", "50m"])
    var configured = AdmissionFixture { $0.cpuLimit = "300m" }
    configured.hook.resourcePolicies = { _ in [policy] }
    #expect(try await values(configured.admit(pod()), "cpu") == ["10m", "300m"])
  }

  @Test(
    arguments: [
      ("CREATE", "470m", "250m", 1), ("UPDATE", "470m", "250m", 0), ("UPDATE", "220m", "200m", 1),
    ]
      as [(JSONValue, JSONValue, JSONValue, Int)])
  func anUpdateIsNotWarnedAboutThePodsThatItReplaces(
    operation: JSONValue, hard: JSONValue, used: JSONValue, warnings: Int
  ) async throws {
    let fixture = try fixture(quota(["limits.cpu": hard], used: ["limits.cpu": used]))
    let workload: JSONValue = ["spec": ["strategy": ["type": "Recreate"], "template": pod()]]
    let request = try Reviews.request(Reviews.creation(of: workload, ["operation": operation]))
    let response = await WorkloadAdmission(pods: fixture.hook)
      .review(request, kind: .deployment, deadline: fixture.time.now + .seconds(4))
    #expect(response.warnings.count { $0.hasPrefix("ResourceQuota") } == warnings)
  }

  @Test(arguments: [("400m", 1), ("499m", 1), ("500m", 0)] as [(JSONValue, Int)])
  func aQuotaNeedsRoomForTheSidecarsOfAllReplicas(hard: JSONValue, warnings: Int) async throws {
    let fixture = try fixture(quota(["limits.cpu": hard]))
    let workload: JSONValue = ["spec": ["replicas": 2, "template": pod()]]
    let request = try Reviews.request(Reviews.creation(of: workload))
    let response = await WorkloadAdmission(pods: fixture.hook)
      .review(request, kind: .deployment, deadline: fixture.time.now + .seconds(4))
    #expect(response.warnings.count { $0.contains("among 2 replicas, leaves") } == warnings)
  }

  @Test func aHookLeavesRoomForTheOther() async throws {
    let other = HookIdentity.atLeastSemaphore(variant: "blue").guardAnnotation
    let pod = Pods.app(["resources": Self.burstable], annotations: [other: "true"])
    let admitted = try await fixture(limitRange(["type": "Pod", "max": ["cpu": "400m"]])).admit(pod)
    #expect(values(admitted, "cpu") == ["10m", "100m"])
  }

  @Test func aQuotaWithoutRoomIsExplained() async throws {
    let warning =
      "ResourceQuota a leaves limits.cpu=20m for the injected sidecar, which needs 50m: "
      + "raise it, or give the Pod's containers less"
    let tight = try fixture(quota(["limits.cpu": "220m"]))
    #expect(try await tight.warnings(forTemplate: pod()) == [warning])
    #expect(try await tight.admit(pod()).verdict.response.warnings == [warning])
    // The sidecar is not the reason why this Pod does not fit.
    #expect(try await fixture(quota(["limits.cpu": "100m"])).warnings(forTemplate: pod()) == [])
  }

  @Test(
    arguments: [
      ("Terminating", "Exists", false), ("NotTerminating", "Exists", true),
      ("BestEffort", "Exists", false), ("NotBestEffort", "Exists", true),
      ("PriorityClass", "In", true), ("PriorityClass", "NotIn", false),
      ("PriorityClass", "Exists", true), ("PriorityClass", "DoesNotExist", false),
    ] as [(JSONValue, JSONValue, Bool)])
  func aQuotaCountsOnlyInItsScope(
    scope: JSONValue, operation: JSONValue, applies: Bool
  ) async throws {
    let expression: JSONValue = ["scopeName": scope, "operator": operation, "values": ["high"]]
    let policy = try quota(
      ["limits.cpu": "300m"], spec: ["scopeSelector": ["matchExpressions": [expression]]])
    let admitted = try await fixture(policy).admit(pod(spec: ["priorityClassName": "high"]))
    #expect(values(admitted, "cpu") == ["10m", applies ? "50m" : "250m"])
  }

  @Test func podLevelValuesGrowOnlyByWhatALimitRangeDemands() async throws {
    let minimum: JSONValue = ["cpu": "50m"]
    let policy = try limitRange(["type": "Container", "min": minimum, "defaultRequest": minimum])
    let own: JSONValue = ["requests": ["cpu": "100m"], "limits": ["cpu": "100m"]]
    let fixture = fixture(policy)
    let admitted = try await fixture.admit(pod(own, spec: ["resources": own]))
    #expect(values(admitted, "cpu") == ["50m", "100m"])
    #expect(
      admitted.pod["spec"]?["resources"]
        == ["requests": ["cpu": "150m"], "limits": ["cpu": "150m"]])
    #expect(try await fixture.create(admitted.pod).response.patch == nil)
  }

  @Test func reinvocationFollowsWhatAnotherWebhookGaveTheApplication() async throws {
    let fixture = fixture()
    var pod = try await fixture.admit(Pods.pod()).pod
    pod.editContainer("app") { container in
      container["resources"] = Self.burstable
      container["securityContext"] = ["runAsUser": 1000]
    }
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == .reinvoked)
    #expect(values(second, "cpu") == ["10m", "250m"])
    #expect(second.sidecar["securityContext"]?["runAsUser"] == 1000)
    pod = second.pod
    pod.editContainer(fixture.identity.containerName) { $0["resources"]?["limits"]?["cpu"] = "1" }
    #expect(try await fixture.create(pod).response.patch == nil)
  }

  @Test(
    arguments: [
      (nil, nil, nil), (1000, nil, 1000), (nil, 2000, 2000), (1000, 2000, 1000), (0, 2000, 2000),
      (0, nil, 65532), (nil, 0, 65532),
    ] as [(JSONValue?, JSONValue?, JSONValue?)])
  func theSidecarTakesThePodsIDsUnlessTheyAreRoot(
    ofPod: JSONValue?, ofContainer: JSONValue?, expected: JSONValue?
  ) async throws {
    func context(_ id: JSONValue?) -> [String: JSONValue] {
      id.map { ["securityContext": ["runAsUser": $0, "runAsGroup": $0]] } ?? [:]
    }
    let admitted = try await fixture().admit(Pods.app(context(ofContainer), spec: context(ofPod)))
    #expect(admitted.sidecar["securityContext"]?["runAsUser"] == expected)
    #expect(admitted.sidecar["securityContext"]?["runAsGroup"] == expected ?? 65532)
  }
}
