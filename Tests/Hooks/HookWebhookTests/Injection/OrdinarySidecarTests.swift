import Coordination
import JSON
import Kubernetes
import Testing

@testable import HookAdmission
@testable import PodInjection

/// Injection with `--enable-sidecar-containers=false`.
@Suite struct OrdinarySidecarTests {
  private static let sidecar = "exactly-one-pod-sidecar"
  private static let installer = "exactly-one-pod-install"
  private static let https: JSONValue = ["httpGet": ["port": 443, "scheme": "HTTPS"]]
  private static let http: JSONValue = ["httpGet": ["port": 80]]
  private static let wait: [String: JSONValue?] = ["policy": "wait"]

  private func fixture(position: SidecarTemplate.Position = .first) -> AdmissionFixture {
    AdmissionFixture {
      $0.usesNativeSidecar = false
      $0.position = position
      $0.storeArguments = WholePodTests.storeArguments
    }
  }

  @Test func anInitContainerInstallsTheSupervisor() async throws {
    let before = Pods.app(["args": ["$(MODE)"], "lifecycle": ["preStop": Self.http]])
    let admitted = try await fixture().admit(before)
    var sidecar = try WholePodTests.sidecar(admitted.token)
    sidecar["restartPolicy"] = nil
    sidecar["lifecycle"] = nil
    var installer = sidecar
    for field in ["args", "env", "readinessProbe"] { installer[field] = nil }
    installer["volumeMounts"] = [try #require(sidecar["volumeMounts"]?[0])]
    installer["name"] = .string(Self.installer)
    installer["command"] = .words(["/pod-supervisor", "install", Pods.grantDirectory])
    var expected = before
    expected["metadata"] = admitted.pod["metadata"]
    WholePodTests.supervise("app", in: &expected)
    expected.insertContainer(installer, in: "initContainers")
    expected.insertContainer(sidecar, in: "containers")
    #expect(admitted.pod.differences(from: expected) == [])
    #expect(admitted.verdict.response.warnings == [])
  }

  private static let obstacles: [(JSONValue, String)] = [
    (Pods.app(spec: ["restartPolicy": "Never"]), "set restartPolicy: Always"),
    (Pods.app(spec: ["restartPolicy": "OnFailure"]), "OnFailure could never complete"),
    (Pods.app(spec: ["initContainers": [Pods.container("db")]]), "init container db cannot"),
    (
      Pods.app(spec: ["initContainers": [Pods.container("log", ["restartPolicy": "Always"])]]),
      "/unguarded-containers"
    ),
    (Pods.app(["livenessProbe": https], annotations: wait), "uses HTTPS"),
    (Pods.app(["startupProbe": http], annotations: wait, spec: ["hostNetwork": true]), "ports"),
    (Pods.app(["lifecycle": ["postStart": http]], annotations: wait), "postStart"),
    (Pods.app(["startupProbe": http, "restartPolicy": "Never"]), "remove its restartPolicy"),
  ]

  @Test(arguments: obstacles)
  func podThatNeedsANativeSidecarIsRefused(pod: JSONValue, advice: String) async throws {
    try await fixture().expectRefusal(
      of: pod, .cannotFence, mentioning: advice, "--enable-sidecar-containers=true")
  }

  @Test(arguments: ["unready", "ready"])
  func waitingPodRestartsInsteadOfHavingAStartupGate(standby: String) async throws {
    let fixture = fixture()
    try await fixture.occupy()
    let admitted = try await fixture.admit(
      Pods.app(
        ["startupProbe": Self.http], annotations: ["policy": "wait", "standby": .string(standby)]))
    #expect(admitted.verdict.outcome == .waiting && admitted.sidecar["startupProbe"] == nil)
    let options = ["--probe", "http:80", "--after-wait", "restart", "--after-fence", "wait"]
    #expect(admitted.pod.command() == Pods.wrapper(options) + ["/app"])
  }

  @Test func probesThatNeedNoAnswerAreAdmitted() async throws {
    _ = try await fixture().admit(Pods.app(["livenessProbe": Self.https]))
    _ = try await fixture().admit(Pods.app(["readinessProbe": Self.https], annotations: Self.wait))
  }

  @Test(arguments: [SidecarTemplate.Position.first, .last])
  func initContainersRunUnguardedOnlyOnRequest(position: SidecarTemplate.Position) async throws {
    let inits: JSONValue = [Pods.container("istio-init"), Pods.container("db")]
    let pod = Pods.app(
      annotations: position == .first ? ["unguarded-containers": "db"] : [:],
      spec: ["initContainers": inits])
    let admitted = try await fixture(position: position).admit(pod)
    #expect(admitted.pod.names(of: "initContainers") == ["istio-init", "db", Self.installer])
    #expect(admitted.pod.container("db") == pod.container("db"))
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.map { $0.contains("container db;") } == (position == .first ? [] : [true]))
  }

  @Test(arguments: [
    (["app", "agent"], "agent", true), (["agent", "app"], "agent", false),
    (["app", "agent"], "", false), (["app", "istio-proxy"], "", false),
  ])
  func anUnguardedHookThatCanWaitForTheApplicationCausesAWarning(
    names: [String], unguarded: String, hasWarning: Bool
  ) async throws {
    let hook: JSONValue = ["postStart": ["exec": ["command": ["/register"]]]]
    let containers = names.map { Pods.container($0, $0 == "app" ? [:] : ["lifecycle": hook]) }
    let pod = Pods.app(
      annotations: ["unguarded-containers": .string(unguarded)],
      spec: ["containers": .array(containers)])
    let warnings = try await fixture().admit(pod).verdict.response.warnings
    #expect(warnings.map { $0.contains("unguarded container agent") } == (hasWarning ? [true] : []))
  }

  @Test func reinvocationKeepsTheInstallerAndWrapsNewContainers() async throws {
    let fixture = fixture()
    let first = try await fixture.admit(Pods.app())
    var pod = first.pod
    pod.editContainer(Self.installer) { $0["image"] = "mirror.test/hook:1" }
    #expect(try await fixture.create(pod).response.patch == nil)
    pod.insertContainer(Pods.container("agent"), in: "containers")
    let second = try await fixture.admit(pod)
    var sidecar = first.sidecar
    sidecar["args"] = .words((sidecar["args"]?.words ?? []) + ["--helper-container", "agent"])
    #expect(second.verdict.outcome == .reinvoked)
    #expect(second.sidecar == sidecar)
    #expect(second.pod.container(Self.installer) == pod.container(Self.installer))
    #expect(second.pod.command(of: "agent") == Pods.wrapper(container: "agent") + ["/agent"])
  }

  @Test func reinvocationRestoresAMissingInstaller() async throws {
    let fixture = fixture()
    let first = try await fixture.admit(Pods.app())
    var pod = first.pod
    pod["spec"]?["initContainers"] = nil
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == .reinvoked)
    #expect(second.pod.differences(from: first.pod) == [])
  }

  @Test(arguments: [["initContainers"], ["containers"], ["initContainers", "initContainers"]])
  func forgedInstallersAreReplaced(lists: [String]) async throws {
    var pod = Pods.app()
    for list in lists { pod.insertContainer(Pods.container(Self.installer), in: list, first: true) }
    let admitted = try await fixture().admit(pod).pod
    #expect(admitted.names(of: "initContainers") == [Self.installer])
    #expect(admitted.names(of: "containers") == ["app", Self.sidecar])
    #expect(admitted.container(Self.installer)?["image"] == "hook:1")
  }

  @Test func copyFollowsTheWebhookThatAdmitsIt() async throws {
    let ordinary = try await fixture().admit(Pods.app()).pod
    let native = try await AdmissionFixture().admit(ordinary).pod
    #expect(native.names(of: "initContainers") == [Self.sidecar])
    #expect(native.names(of: "containers") == ["app"])
    let again = try await fixture().admit(native).pod
    #expect(again.names(of: "initContainers") == [Self.installer])
    #expect(again.names(of: "containers") == ["app", Self.sidecar])
    #expect(again.container("app") == ordinary.container("app"))
  }
}
