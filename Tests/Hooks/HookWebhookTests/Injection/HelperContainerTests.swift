import JSON
import PodContract
import Testing

@testable import PodInjection

@Suite("Injection: the containers that stop when the main one has failed")
struct HelperContainerTests {
  /// The restart policy, the default container, and the helpers.
  @Test(
    arguments: [
      ("Always", nil, ["proxy", "exporter"]), ("Always", "exporter", ["proxy", "app"]),
      ("Always", "unguarded", ["proxy", "exporter"]), ("OnFailure", nil, ["proxy"]),
    ] as [(String, String?, [String])])
  func areAllButTheMainAndTheInitContainers(policy: String, main: String?, expected: [String])
    async throws
  {
    let pod = Pods.pod(
      annotations: [
        ContainerRoles.defaultContainerAnnotation: main.map(JSONValue.string),
        "unguarded-containers": "unguarded",
      ],
      spec: [
        "restartPolicy": .string(policy),
        "initContainers": [
          Pods.container("migrate"), Pods.container("proxy", ["restartPolicy": "Always"]),
        ],
        "containers": .array(["unguarded", "app", "exporter"].map { Pods.container($0) }),
      ])
    let arguments = try await AdmissionFixture().admit(pod).sidecar["args"]?.words ?? []
    #expect(SidecarSettings(containerArguments: arguments)?.helperContainers == expected)
  }

  @Test(arguments: ["Never", "OnFailure"])
  func aMainContainerThatAlwaysRestartsHasHelpersInAnyPod(policy: String) async throws {
    let pod = Pods.pod(spec: [
      "restartPolicy": .string(policy),
      "containers": [
        Pods.container("app", ["restartPolicy": "Always"]), Pods.container("exporter"),
      ],
    ])
    let arguments = try await AdmissionFixture().admit(pod).sidecar["args"]?.words ?? []
    #expect(SidecarSettings(containerArguments: arguments)?.helperContainers == ["exporter"])
  }
}
