import Coordination
import JSON
import Kubernetes
import Testing

@testable import PodHook

/// The sidecar, the volumes and the choice of containers in a supervised Pod.
@Suite struct SupervisedPodTests {
  @Test func wholePod() async throws {
    let before = Pods.app(["args": ["$(MODE)"]])
    let admitted = try await AdmissionFixture.supervising().admit(before)
    let (id, directory) = (admitted.token.publicID, JSONValue.string(Pods.leaseDirectory))
    var sidecar = try WholePodTests.sidecar(
      admitted.token, key: "demo/k", expiration: 60, margin: 3, grace: 30)
    sidecar["args"] = .words([
      "sidecar", "demo/k", admitted.token.text, "--expiration-seconds", "60",
      "--fence-margin-seconds", "3", "--fence", "supervisor", "--termination-grace-period-seconds",
      "30", "--probe-address", ":65531", "--shared-directory", Pods.leaseDirectory,
    ])
    sidecar["restartPolicyRules"] = nil
    sidecar["startupProbe"] = nil
    sidecar["lifecycle"] = [
      "postStart": ["exec": ["command": ["/pod-supervisor", "install", directory]]]
    ]
    sidecar["readinessProbe"] = [
      "httpGet": ["path": .string("/held/\(id)"), "port": 65531], "periodSeconds": 1,
      "timeoutSeconds": 1, "failureThreshold": 3,
    ]
    sidecar["volumeMounts"] = [["name": "exactly-one-pod-sidecar-lease", "mountPath": directory]]
    var expected = before
    expected["metadata"] = admitted.pod["metadata"]
    expected["spec"]?["initContainers"] = [sidecar]
    expected["spec"]?["volumes"] = [
      [
        "name": "exactly-one-pod-sidecar-lease",
        "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"],
      ]
    ]
    expected.editContainer {
      $0["command"] = .words(Pods.wrapper() + ["/app"])
      $0["volumeMounts"] = [Pods.leaseMount]
    }
    #expect(admitted.pod.differences(from: expected) == [])
    #expect(admitted.verdict.response.warnings == [])
  }

  @Test func semaphoreUsesTheSameSupervisor() async throws {
    let fixture = PermitAdmissionFixture(SidecarTemplate(image: "hook:1", probePort: 65530))
    let admitted = try await fixture.admit(
      Pods.permitPod(spec: ["containers": [Pods.runnable("app")]]))
    let directory = "/.hippocampus/at-least-semaphore-pod-sidecar"
    #expect(admitted.pod.command()?.first == directory + "/pod-supervisor")
    #expect(admitted.sidecar.argument("--shared-directory") == directory)
  }

  @Test(arguments: [(60, "3"), (9, "3"), (8, "2"), (2, "0")])
  func marginDoesNotDependOnTheContainers(expiration: Int, margin: String) async throws {
    let containers = JSONValue.array((0..<5).map { Pods.runnable("c\($0)") })
    let admitted = try await AdmissionFixture.supervising().admit(
      Pods.pod(expiration: "\(expiration)", spec: ["containers": containers]))
    #expect(admitted.sidecar.argument("--fence-margin-seconds") == margin)
    #expect(!admitted.verdict.response.warnings.contains { $0.contains("is short for") })
  }

  @Test(arguments: [SidecarTemplate.Position.first, .last])
  func containersAfterTheSidecarAreWrapped(position: SidecarTemplate.Position) async throws {
    let inits: JSONValue = [
      Pods.container("istio-init"), Pods.container("setup"), Pods.runnable("migrate"),
      Pods.runnable("log", ["restartPolicy": "Always"]),
    ]
    let pod = Pods.app(
      annotations: ["unguarded-containers": " setup, "], spec: ["initContainers": inits])
    let admitted = try await AdmissionFixture.supervising { $0.position = position }.admit(pod)
    for name in ["istio-init", "setup"] {
      #expect(admitted.pod.container(name) == pod.container(name))
    }
    for name in ["migrate", "log"] {
      let wrapper = position == .first ? Pods.wrapper(container: name) : []
      #expect(admitted.pod.command(of: name) == wrapper + ["/\(name)"])
    }
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.map { $0.contains("migrate, log;") } == (position == .first ? [] : [true]))
  }

  @Test func unknownNamesOnlyWarn() async throws {
    let pod = Pods.app(annotations: [
      "unguarded-containers": "agent", "image-commands": #"{"other": {}}"#,
    ])
    let admitted = try await AdmissionFixture.supervising().admit(pod)
    #expect(
      admitted.verdict.response.warnings == [
        "unguarded-containers names container agent, which is not in the Pod",
        "image-commands names container other, which is not in the Pod",
      ])
  }

  @Test func podWithoutGuardedContainersIsRefused() async throws {
    try await AdmissionFixture.supervising().expectRefusal(
      of: Pods.app(annotations: ["unguarded-containers": "app"]), .cannotFence,
      mentioning: "no container is guarded", "/unguarded-containers")
    try await AdmissionFixture.supervising().expectRefusal(
      of: Pods.pod(spec: ["containers": [Pods.runnable("istio-proxy")]]), .cannotFence,
      mentioning: "add an application container")
  }

  /// The Pod's security context, the container's `allowPrivilegeEscalation`, and whether to warn.
  private static let privileges: [(JSONValue, Bool, Bool)] = [
    (["runAsNonRoot": true], false, true), (["runAsUser": 1000], false, true),
    (["runAsUser": 1000], true, false), (["runAsUser": 0], false, false), ([:], false, false),
  ]

  @Test(arguments: privileges)
  func lostFileCapabilitiesWarn(podContext: JSONValue, escalates: Bool, warns: Bool) async throws {
    let context: JSONValue = [
      "allowPrivilegeEscalation": .bool(escalates), "capabilities": ["add": ["NET_BIND_SERVICE"]],
    ]
    let admitted = try await AdmissionFixture.supervising().admit(
      Pods.app(["securityContext": context], spec: ["securityContext": podContext]))
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.map { $0.hasSuffix("fence: restart-all") } == (warns ? [true] : []))
  }

  @Test(arguments: ["Always", "OnFailure", "Never"], ["containers", "initContainers"])
  func unguardedContainerThatOutlivesAJobWarns(restartPolicy: String, list: String) async throws {
    var pod = Pods.app(
      annotations: ["unguarded-containers": "log"], spec: ["restartPolicy": .string(restartPolicy)])
    pod.insertContainer(Pods.runnable("log"), in: list)
    let warnings = try await AdmissionFixture.supervising().admit(pod).verdict.response.warnings
    let warns = restartPolicy != "Always" && list == "containers"
    #expect(warnings.map { $0.contains("unguarded container log") } == (warns ? [true] : []))
  }

  // MARK: - Standby

  private static let ready: [String: JSONValue?] = ["standby": "ready"]

  @Test func readyStandbyWaitsWithoutSidecarProbes() async throws {
    let fixture = AdmissionFixture.supervising()
    try await fixture.occupy()
    let admitted = try await fixture.admit(
      Pods.app(["startupProbe": ["tcpSocket": ["port": 80]]], annotations: Self.ready))
    #expect(admitted.verdict.outcome == .waiting)
    #expect(admitted.sidecar["startupProbe"] == nil && admitted.sidecar["readinessProbe"] == nil)
    #expect(admitted.pod.annotation(Pods.domain + "/standby") == "ready")
  }

  private static let unreadyStandbys: [(JSONValue, String)] = [
    (Pods.app(annotations: ["standby": "yes"]), "standby must be"),
    (Pods.app(annotations: ["standby": "ready", "policy": "deny"]), "policy: wait"),
    (Pods.app(annotations: ["standby": "ready", "fence": "restart-all"]), "needs the supervisor"),
    (Pods.pod(annotations: ready), "container app is unknown"),
    (Pods.app(annotations: ready, spec: ["restartPolicy": "Never"]), "restartPolicy"),
    (Pods.app(annotations: ready, spec: ["initContainers": [Pods.runnable("db")]]), "container db"),
    (Pods.app(["readinessProbe": https], annotations: ready), "uses HTTPS"),
    (Pods.app(["lifecycle": ["postStart": http]], annotations: ready), "postStart"),
    (Pods.app(["livenessProbe": http], annotations: ready, spec: ["hostNetwork": true]), "ports"),
  ]
  private static let http: JSONValue = ["httpGet": ["port": 80]]
  private static let https: JSONValue = ["httpGet": ["port": 443, "scheme": "HTTPS"]]

  @Test(arguments: unreadyStandbys)
  func standbyThatCannotBeReadyIsRefused(pod: JSONValue, advice: String) async throws {
    try await AdmissionFixture.supervising().onKubernetes(minor: 36).expectRefusal(
      of: pod, .invalidStandby, mentioning: advice)
  }

  @Test func readyStandbyNeedsTheSupervisorAndTheReaper() async throws {
    let pod = Pods.app(annotations: Self.ready)
    try await AdmissionFixture.supervising { $0.fence = .liveness }.expectRefusal(
      of: pod, .invalidStandby, mentioning: "fence is liveness")
    var fixture = AdmissionFixture.supervising()
    fixture.hook.canLabelHolders = false
    try await fixture.expectRefusal(of: pod, .invalidStandby, mentioning: "--enable-reaper")
  }

  // MARK: - DNS

  private static let resolver = "nameserver 10.96.0.10\n"
  private static let policies: [([String: JSONValue], Bool)] = [
    ([:], false), (["dnsPolicy": "ClusterFirst"], false), (["dnsPolicy": "Default"], true),
    (["dnsPolicy": "None"], true), (["hostNetwork": true], true),
    (["hostNetwork": true, "dnsPolicy": "ClusterFirst"], true),
    (["hostNetwork": true, "dnsPolicy": "ClusterFirstWithHostNet"], false),
  ]

  @Test(arguments: policies, [Fence.supervisor, .restartAll])
  func onlyTheSidecarGetsClusterDNS(
    policy: (spec: [String: JSONValue], isMounted: Bool), fence: Fence
  ) async throws {
    let fixture = AdmissionFixture.supervising {
      $0.fence = fence
      $0.resolverConfiguration = Self.resolver
    }
    let annotation = Pods.domain + "/resolv-conf"
    let admitted = try await fixture.admit(
      Pods.app(annotations: ["resolv-conf": "stale"], spec: policy.spec))
    #expect(admitted.pod.annotation(annotation) == (policy.isMounted ? Self.resolver : nil))
    let mount: JSONValue = [
      "name": "exactly-one-pod-sidecar-dns", "mountPath": "/etc/resolv.conf",
      "subPath": "resolv.conf", "readOnly": true,
    ]
    #expect((admitted.sidecar["volumeMounts"]?.array ?? []).contains(mount) == policy.isMounted)
    #expect(admitted.pod.container("app")?["volumeMounts"]?.array?.contains(mount) != true)
    let item = admitted.pod["spec"]?["volumes"]?.array?.last?["downwardAPI"]?["items"]?[0]
    let field = policy.isMounted ? "metadata.annotations['\(annotation)']" : nil
    #expect(item?["fieldRef"]?["fieldPath"]?.string == field)
    #expect(try await fixture.create(admitted.pod).response.patch == nil)
  }

  @Test(arguments: [true, false])
  func unknownDNSSettingsWarnIfTheStoreHasNames(hasNames: Bool) async throws {
    let admitted = try await AdmissionFixture.supervising { $0.storeHasHostNames = hasNames }
      .admit(Pods.app(spec: ["hostNetwork": true]))
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.contains { $0.hasSuffix("dnsPolicy: ClusterFirstWithHostNet") } == hasNames)
  }

  @Test func dnsSettingsAreReadOnlyInsideACluster() {
    let inside = ["KUBERNETES_SERVICE_HOST": "10.96.0.1"]
    let read = InjectionOptions.resolverConfiguration
    #expect(read(inside, "/proc/sys/kernel/ostype") == "Linux\n")
    #expect(read([:], "/proc/sys/kernel/ostype") == nil)
    #expect(read(inside, "/nonexistent") == nil)
  }
}
