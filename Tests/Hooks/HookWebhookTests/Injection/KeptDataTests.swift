import JSON
import Kubernetes
import Testing

@testable import HookAdmission
@testable import PodInjection

/// A Pod records its first run in a volume that lasts as long as what it can keep.
@Suite struct KeptDataTests {
  private static let name = "exactly-one-pod-sidecar-runs"
  private static let mounts: [String: JSONValue] = [
    "volumeMounts": [["name": "data", "mountPath": "/data"]]
  ]

  private static func pod(_ source: JSONValue) -> JSONValue {
    var volume = source
    volume["name"] = "data"
    return Pods.app(mounts, spec: ["volumes": [volume]])
  }

  /// Returns `Memory`, `disk` or nil, and expects that the sidecar and the application mount what there is.
  private func medium(in pod: JSONValue) -> String? {
    let volume = pod["spec"]?["volumes"]?.array?.first { $0["name"]?.string == Self.name }
    for container in ["app", "exactly-one-pod-sidecar"] {
      let mounts = pod.container(container)?["volumeMounts"]?.array ?? []
      #expect(mounts.count { $0["name"]?.string == Self.name } == (volume == nil ? 0 : 1))
    }
    return volume.map { $0["emptyDir"]?["medium"]?.string ?? "disk" }
  }

  static let volumes: [(JSONValue, String?)] = [
    (["emptyDir": [:]], "disk"), (["emptyDir": ["medium": "Memory"]], "Memory"),
    (["ephemeral": [:]], "disk"), (["csi": ["driver": "scratch"]], "disk"),
    (["csi": ["driver": "secrets", "readOnly": true]], nil), (["configMap": [:]], nil),
    (["persistentVolumeClaim": [:]], nil), (["hostPath": [:]], nil),
  ]

  @Test(arguments: volumes)
  func aVolumeCountsIfAReplacementGetsANewOne(source: JSONValue, expected: String?) async throws {
    let fixture = AdmissionFixture()
    let pod = try await fixture.admit(Self.pod(source)).pod
    #expect(medium(in: pod) == expected)
    let evictable = pod.annotation("cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes")
    #expect(evictable == (expected == "disk" ? Self.name : nil))
    #expect(try await fixture.create(pod).response.patch == nil)
  }

  @Test(arguments: [("ReplicaSet", "Memory"), ("StatefulSet", "Memory"), ("Job", nil)])
  func aClaimCountsIfItsDiskCanMove(kind: String, expected: String?) async throws {
    var pod = Self.pod(["persistentVolumeClaim": ["claimName": "data"]])
    pod["metadata"]?["ownerReferences"] = [
      [
        "apiVersion": "apps/v1", "kind": .string(kind), "name": "db", "uid": "u",
        "controller": true,
      ]
    ]
    #expect(medium(in: try await AdmissionFixture().admit(pod).pod) == expected)
  }

  @Test(arguments: [(false, "Memory"), (true, nil)])
  func anInitContainerCountsUnlessItRestarts(restarts: Bool, expected: String?) async throws {
    let setup = Pods.container("setup", restarts ? ["restartPolicy": "Always"] : [:])
    let pod = try await AdmissionFixture().admit(Pods.pod(spec: ["initContainers": [setup]])).pod
    #expect(medium(in: pod) == expected)
  }

  @Test(arguments: volumes, ["restore", "none"])
  func anUnguardedInitContainerThatFillsSuchAVolumeGetsAWarning(
    volume: (source: JSONValue, medium: String?), unguarded: String
  ) async throws {
    var source = volume.source
    source["name"] = "data"
    let pod = Pods.app(
      Self.mounts, annotations: ["unguarded-containers": .string(unguarded)],
      spec: ["volumes": [source], "initContainers": [Pods.container("restore", Self.mounts)]])
    let warnings = try await AdmissionFixture().warnings(forTemplate: pod)
    let isEarly = unguarded == "restore" && volume.medium != nil
    #expect(warnings.count { $0.contains("restore can fill a volume") } == (isEarly ? 1 : 0))
  }

  @Test func theVolumeOfAnUnguardedContainerDoesNotCount() async throws {
    let containers: JSONValue = [Pods.container("app"), Pods.container("istio-proxy", Self.mounts)]
    let pod = Pods.pod(spec: [
      "containers": containers, "volumes": [["name": "data", "emptyDir": [:]]],
    ])
    #expect(medium(in: try await AdmissionFixture().admit(pod).pod) == nil)
  }

  @Test(arguments: [["configMap": [:]], ["emptyDir": ["medium": "Memory"]]] as [JSONValue])
  func theRecordFollowsWhatALaterWebhookAdds(source: JSONValue) async throws {
    let fixture = AdmissionFixture()
    var pod = try await fixture.admit(Self.pod(source)).pod
    let others = pod["spec"]?["volumes"]?.array?.dropFirst() ?? []
    pod["spec"]?["volumes"] = .array([["name": "data", "emptyDir": [:]]] + others)
    #expect(medium(in: try await fixture.admit(pod).pod) == "disk")
  }
}
