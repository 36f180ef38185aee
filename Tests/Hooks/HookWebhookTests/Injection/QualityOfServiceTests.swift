import JSON
import PodContract
import Testing

@testable import HookAdmission
@testable import PodInjection

/// The sidecar must not change a Pod's QoS class.
@Suite struct QualityOfServiceTests {
  private static let guaranteed: JSONValue = [
    "limits": ["cpu": "1", "memory": "1Gi"], "requests": ["cpu": "1", "memory": "1Gi"],
  ]

  private func resources(
    _ spec: [String: JSONValue], _ change: (inout SidecarTemplate) -> Void = { _ in }
  ) async throws -> JSONValue? {
    try await AdmissionFixture(change: change).admit(Pods.pod(spec: spec)).sidecar["resources"]
  }

  private func spec(_ resources: JSONValue?...) -> [String: JSONValue] {
    let containers = resources.enumerated().map { index, resources in
      Pods.container("c\(index)", resources.map { ["resources": $0] } ?? [:])
    }
    return ["containers": .array(containers)]
  }

  private static let limited: JSONValue = [
    "requests": ["cpu": "250m", "memory": "32Mi"], "limits": ["cpu": "250m", "memory": "32Mi"],
  ]
  private static let ordinary: JSONValue = [
    "requests": ["cpu": "10m", "memory": "32Mi"], "limits": ["memory": "32Mi"],
  ]

  @Test func guaranteedStaysGuaranteed() async throws {
    #expect(try await resources(spec(Self.guaranteed, Self.guaranteed)) == Self.limited)
  }

  /// An autoscaler divides the Pod's use by the requests of all its containers.
  @Test(arguments: [("100m", "25m"), ("500m", "50m"), ("8", "250m")])
  func requestIsSmallIfReplicasCanBeAdded(application: String, sidecar: String) async throws {
    var spec = spec(["limits": ["cpu": .string(application), "memory": "1Gi"]])
    func request(length: String) async throws -> String? {
      let admitted = try await PermitAdmissionFixture().admit(
        Pods.permitPod(length: length, spec: spec))
      return admitted.sidecar["resources"]?["requests"]?["cpu"]?.string
    }
    #expect(try await request(length: "3") == sidecar)
    #expect(try await request(length: "1") == "250m")
    spec["restartPolicy"] = "Never"
    #expect(try await request(length: "3") == "250m")
  }

  @Test func requestsMayBeLeftToDefaultToTheLimits() async throws {
    let limits: JSONValue = ["limits": ["cpu": 2, "memory": "1Gi"]]
    #expect(try await resources(spec(limits)) == Self.limited)
  }

  @Test(arguments: [nil, [:]] as [JSONValue?])
  func bestEffortStaysBestEffort(resources given: JSONValue?) async throws {
    #expect(try await resources(spec(given)) == ["requests": [:], "limits": [:]])
    #expect(try await resources(spec(Self.guaranteed, given)) == Self.ordinary)
  }

  @Test(
    arguments: [["limits": ["memory": "1Gi"]], ["requests": ["cpu": "1", "memory": "1Gi"]]]
      as [JSONValue])
  func otherPodsGetTheConfiguredResources(resources given: JSONValue) async throws {
    #expect(try await resources(spec(given)) == Self.ordinary)
    #expect(try await resources(spec(Self.guaranteed, given)) == Self.ordinary)
  }

  @Test(
    arguments: [
      ["limits": ["cpu": "1", "memory": "1Gi"], "requests": ["cpu": "500m"]],
      ["limits": ["cpu": "1"], "requests": ["cpu": "1"]],
    ] as [JSONValue])
  func sidecarHasACPULimitIfAllContainersDo(resources given: JSONValue) async throws {
    var expected = Self.ordinary
    expected["limits"]?["cpu"] = "250m"
    #expect(try await resources(spec(given)) == expected)
    #expect(try await resources(spec(Self.guaranteed, given)) == expected)
  }

  @Test func initContainersCount() async throws {
    var spec = spec(Self.guaranteed)
    spec["initContainers"] = [Pods.container("setup")]
    #expect(try await resources(spec) == Self.ordinary)
    spec["initContainers"] = [Pods.container("setup", ["resources": Self.guaranteed])]
    #expect(try await resources(spec) == Self.limited)
  }

  /// The containers' requests must fit into the Pod's, which may have nothing to spare.
  @Test func sidecarSharesPodLevelResources() async throws {
    var spec = spec(Self.guaranteed)
    spec["resources"] = Self.guaranteed
    #expect(try await resources(spec) == ["requests": [:], "limits": [:]])
    spec["resources"] = ["limits": ["memory": "1Gi"]]
    #expect(try await resources(spec) == ["requests": ["cpu": "10m"], "limits": ["cpu": "250m"]])
  }

  @Test func differentRequestsAndLimitsAreMadeEqual() async throws {
    let found = try await resources(spec(Self.guaranteed)) {
      $0.cpuRequest = "5m"
      $0.cpuLimit = "50m"
      $0.memoryRequest = "16Mi"
      $0.memoryLimit = "64Mi"
    }
    #expect(found?["requests"] == ["cpu": "50m", "memory": "64Mi"])
    #expect(found?["limits"] == found?["requests"])
  }

  @Test func configuredResourcesAreUsedOtherwise() async throws {
    let found = try await resources(spec(["requests": ["cpu": "1"]])) {
      $0.cpuRequest = "5m"
      $0.cpuLimit = "50m"
      $0.memoryRequest = "16Mi"
      $0.memoryLimit = "64Mi"
    }
    #expect(found?["requests"] == ["cpu": "5m", "memory": "16Mi"])
    #expect(found?["limits"] == ["cpu": "50m", "memory": "64Mi"])
  }

  @Test func installerKeepsTheClassToo() async throws {
    let fixture = AdmissionFixture { $0.usesNativeSidecar = false }
    var pod = Pods.pod(spec: spec(Self.guaranteed))
    pod.insertContainer(Pods.container(fixture.identity.installerName), in: "initContainers")
    let admitted = try await fixture.admit(pod)
    #expect(admitted.sidecar["resources"] == Self.limited)
    #expect(admitted.pod.container(fixture.identity.installerName)?["resources"] == Self.limited)
  }

  /// A stale sidecar in a copied manifest does not affect the QoS class.
  @Test(arguments: ["initContainers", "containers"])
  func aStaleSidecarDoesNotCount(list: String) async throws {
    var spec = spec(Self.guaranteed)
    let others = list == "containers" ? spec["containers"]?.array ?? [] : []
    spec[list] = .array(others + [Pods.container("exactly-one-pod-sidecar")])
    #expect(try await resources(spec) == Self.limited)
  }
}
