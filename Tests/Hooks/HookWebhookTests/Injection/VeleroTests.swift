import JSON
import Testing

@testable import HookAdmission

@Suite struct VeleroTests {
  private static let excludes = "backup.velero.io/backup-volumes-excludes"

  @Test func aBackupLeavesOutTheHooksVolumesAndThoseOfTheOwner() async throws {
    let pod = Pods.pod(
      annotations: [Self.excludes: "cache"], spec: ["initContainers": [Pods.container("migrate")]])
    let admitted = try await AdmissionFixture().admit(pod).pod
    #expect(
      admitted.annotation(Self.excludes)
        == "cache,exactly-one-pod-sidecar-grant,exactly-one-pod-sidecar-runs")
  }

  /// A backup from before the annotation has these volumes.
  @Test func theRestoreHelperKeepsItsMountsAndTheirVolumes() async throws {
    var pod = try await AdmissionFixture().admit(Pods.pod()).pod
    let names = ["grant", "runs"].map { "exactly-one-pod-sidecar-\($0)" }
    let mounts: [JSONValue] = names.map {
      ["name": .string($0), "mountPath": .string("/restores/\($0)")]
    }
    let helper = Pods.container("restore-wait", ["volumeMounts": .array(mounts)])
    let volumes = pod["spec"]?["volumes"]?.array ?? []
    let containers = pod["spec"]?["initContainers"]?.array ?? []
    pod["spec"]?["volumes"] = .array(volumes + [["name": .string(names[1]), "emptyDir": [:]]])
    pod["spec"]?["initContainers"] = .array([helper] + containers)
    let restored = try await AdmissionFixture().admit(pod).pod
    #expect(restored.container("restore-wait") == helper)
    #expect(restored.names(of: "volumes").contains(names[1]))
  }
}
