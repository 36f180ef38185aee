import Coordination
import JSON
import Kubernetes
import TestSupport
import Testing

@testable import PodHook

@Suite struct FenceTests {
  private func webhookFixture(
    _ fence: Fence, usesNativeSidecar: Bool = true, variant: String? = nil
  ) -> AdmissionFixture {
    var template = AdmissionFixture.template
    template.fence = fence
    template.usesNativeSidecar = usesNativeSidecar
    return AdmissionFixture(template, variant: variant)
  }

  private static func probe(_ token: Token, port: Int = 65531) -> JSONValue {
    [
      "httpGet": ["path": .string("/held/\(token.publicID)"), "port": .number("\(port)")],
      "periodSeconds": 1, "timeoutSeconds": 1, "failureThreshold": 1,
      "terminationGracePeriodSeconds": 2,
    ]
  }

  @Test(arguments: [Fence.restartAll, .liveness, .none], [true, false])
  func onlyANativeSidecarHasAFence(fence: Fence, usesNativeSidecar: Bool) async throws {
    let admitted = try await webhookFixture(fence, usesNativeSidecar: usesNativeSidecar).admit(
      Pods.pod())
    let sidecar = admitted.sidecar
    #expect(sidecar.argument("--fence") == (usesNativeSidecar ? fence.rawValue : "none"))
    #expect((sidecar["restartPolicyRules"] != nil) == (usesNativeSidecar && fence == .restartAll))
    #expect(sidecar["livenessProbe"] == nil && sidecar["readinessProbe"] == nil)
    let app = admitted.pod.container("app")
    #expect((app?["livenessProbe"] != nil) == (usesNativeSidecar && fence == .liveness))
    #expect(app?["restartPolicyRules"] == nil)
  }

  @Test(arguments: [
    (Fence.restartAll, true, "--fence restart-all"), (.liveness, true, "--fence liveness"),
    (.none, true, "fencing is off"), (.supervisor, false, "sidecars are ordinary containers"),
  ])
  func weakerFencesWarnOnEachAdmission(
    fence: Fence, usesNativeSidecar: Bool, start: String
  ) async throws {
    let admitted = try await webhookFixture(fence, usesNativeSidecar: usesNativeSidecar).admit(
      Pods.pod())
    #expect(admitted.verdict.response.warnings.map { $0.hasPrefix(start) } == [true])
    #expect(admitted.pod.container("app")?["command"] == nil)
  }

  @Test func livenessProbesAreAddedWhereMissing() async throws {
    let own: JSONValue = ["httpGet": ["path": "/healthz", "port": 80]]
    let spec: [String: JSONValue] = [
      "initContainers": [
        Pods.container("init"), Pods.container("mesh", ["restartPolicy": "Always"]),
      ],
      "containers": [
        Pods.container("a"), Pods.container("b", ["livenessProbe": own]), Pods.container("c"),
      ],
    ]
    let pod = Pods.pod(spec: spec)
    let admitted = try await webhookFixture(.liveness).admit(pod)
    let probe = Self.probe(admitted.token)
    #expect(admitted.pod.container("a")?["livenessProbe"] == probe)
    #expect(admitted.pod.container("b")?["livenessProbe"] == own)
    #expect(admitted.pod.container("c")?["livenessProbe"] == probe)
    for name in ["init", "mesh"] { #expect(admitted.pod.container(name) == pod.container(name)) }
    let warnings = admitted.podWarnings
    #expect(
      warnings == [
        "container b keeps its own livenessProbe: it is not stopped when the lock is lost"
      ])
  }

  @Test func withoutAPortThereIsNoProbeAndAWarning() async throws {
    let admitted = try await webhookFixture(.liveness).admit(Pods.pod(spec: ["hostNetwork": true]))
    #expect(admitted.pod.container("app")?["livenessProbe"] == nil)
    #expect(admitted.podWarnings.count == 1)
    #expect(admitted.podWarnings.first?.contains("hostNetwork") == true)
  }

  @Test func reinvocationRecognizesTheInjectedProbe() async throws {
    let webhookFixture = webhookFixture(.liveness)
    let first = try await webhookFixture.admit(Pods.pod())
    let second = try await webhookFixture.create(first.pod)
    #expect(second.response.patch == nil && second.response.warnings == [])
  }

  @Test func theProbeOfACopyFollowsTheNewLock() async throws {
    let webhookFixture = webhookFixture(.liveness)
    let first = try await webhookFixture.admit(Pods.pod())
    webhookFixture.time.advance(by: .seconds(120))
    let second = try await webhookFixture.admit(first.pod)
    #expect(second.podWarnings == [])
    #expect(second.pod.container("app")?["livenessProbe"] == Self.probe(second.token))
  }

  /// The stale probe would restart the copy's application forever.
  @Test(arguments: [Fence.restartAll, .none])
  func copiedProbeIsRemovedForAnotherFence(fence: Fence) async throws {
    let first = try await webhookFixture(.liveness).admit(Pods.pod())
    let second = try await webhookFixture(fence).admit(first.pod)
    #expect(second.pod.container("app") == Pods.pod().container("app"))
  }

  @Test(arguments: ["/held/", "/held/0123", "/held/0123456789abcdeg", "/heldx/0123456789abcdef"])
  func similarUserProbePathIsKept(path: String) async throws {
    let own: JSONValue = ["httpGet": ["path": .string(path), "port": 80]]
    let app = Pods.container("app", ["livenessProbe": own])
    let admitted = try await webhookFixture(.liveness).admit(Pods.pod(spec: ["containers": [app]]))
    #expect(admitted.pod.container("app")?["livenessProbe"] == own)
    #expect(admitted.podWarnings.count == 1)
  }

  /// With two variants, the second leaves the first one's probe unchanged.
  @Test func anotherHooksProbeIsKept() async throws {
    var pod = Pods.pod()
    for (name, value) in ["exactly-one-pod": "true", "key": "k2", "expiration": "60"] {
      pod["metadata"]?["annotations"]?["blue.\(Pods.domain)/\(name)"] = .string(value)
    }
    let first = try await webhookFixture(.liveness).admit(pod)
    let second = try await webhookFixture(.liveness, variant: "blue").admit(first.pod)
    #expect(second.pod.container("app")?["livenessProbe"] == Self.probe(first.token))
    #expect(second.podWarnings.count == 1)
    #expect(second.sidecar.argument("--probe-address") == ":65530")
  }

  @Test(arguments: [
    (60, 0, 5), (60, 1, 7), (60, 8, 20), (15, 0, 5), (14, 0, 4), (1, 0, 0), (30, 4, 10),
  ])
  func theMarginGrowsWithTheContainersUpToAThird(
    expiration: Int, more: Int, margin: Int
  ) async throws {
    let containers = (0...more).map { Pods.container("c\($0)") }
    let admitted = try await webhookFixture(.restartAll).admit(
      Pods.pod(expiration: "\(expiration)", spec: ["containers": .array(containers)]))
    #expect(admitted.sidecar.argument("--fence-margin-seconds") == "\(margin)")
    let isCapped = margin < 3 + 2 * (more + 1)
    let warnings = admitted.podWarnings
    #expect(warnings.contains { $0.contains("is short for") } == isCapped)
    #expect(warnings.allSatisfy { $0.utf8.count < 256 })
  }
}

extension Admitted {
  /// The warnings without the last one, which is about the webhook's fence.
  fileprivate var podWarnings: [String] { verdict.response.warnings.dropLast() }
}
