import Coordination
import JSON
import Kubernetes
import Testing

@testable import HookAdmission
@testable import HookWebhook
@testable import PodInjection

/// Which containers are supervised, which Pods can be standbys, and the sidecar's DNS settings.
@Suite struct PodPlannerTests {
  @Test(arguments: [SidecarTemplate.Position.first, .last])
  func containersAfterTheSidecarAreWrapped(position: SidecarTemplate.Position) async throws {
    let inits: JSONValue = [
      Pods.container("istio-init"), Pods.container("setup"), Pods.container("migrate"),
      Pods.container("log", ["restartPolicy": "Always"]),
    ]
    let pod = Pods.app(
      annotations: ["unguarded-containers": " setup, "], spec: ["initContainers": inits])
    let admitted = try await AdmissionFixture { $0.position = position }.admit(pod)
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
    let admitted = try await AdmissionFixture().admit(pod)
    #expect(
      admitted.verdict.response.warnings == [
        "unguarded-containers names container agent, which is not in the Pod",
        "image-commands names container other, which is not in the Pod",
      ])
  }

  @Test func podWithoutGuardedContainersIsRefused() async throws {
    try await AdmissionFixture().expectRefusal(
      of: Pods.app(annotations: ["unguarded-containers": "app"]), .cannotFence,
      mentioning: "no container is guarded", "/unguarded-containers")
    try await AdmissionFixture().expectRefusal(
      of: Pods.pod(spec: ["containers": [Pods.container("istio-proxy")]]), .cannotFence,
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
    let admitted = try await AdmissionFixture().admit(
      Pods.app(["securityContext": context], spec: ["securityContext": podContext]))
    let warnings = admitted.verdict.response.warnings
    #expect(warnings.map { $0.contains("setcap") } == (warns ? [true] : []))
  }

  @Test(arguments: ["containers", "initContainers"], [true, false])
  func theSidecarLooksForTheEndOnlyBesideAnUnguardedContainer(list: String, isGuarded: Bool)
    async throws
  {
    var pod = Pods.app(annotations: ["unguarded-containers": isGuarded ? nil : "log"])
    pod.insertContainer(
      Pods.container("log", list == "containers" ? [:] : ["restartPolicy": "Always"]), in: list)
    let admitted = try await AdmissionFixture().admit(pod)
    #expect(admitted.verdict.response.warnings == [])
    #expect(admitted.sidecar.argument("--unguarded-containers") == (isGuarded ? nil : "true"))
    #expect((admitted.sidecar["lifecycle"]?["preStop"] == nil) == isGuarded)
  }

  @Test(arguments: ["Always", "OnFailure", "Never"])
  func onlyAContainerThatRestartsWaitsAfterAFence(restartPolicy: String) async throws {
    let probe: JSONValue = ["exec": ["command": ["true"]]]
    let pod = Pods.app(["startupProbe": probe], spec: ["restartPolicy": .string(restartPolicy)])
    let command = try await AdmissionFixture().admit(pod).pod.command()
    #expect(command?.contains("--after-fence") == (restartPolicy != "Never"))
  }

  // MARK: - Standby

  private static let ready: [String: JSONValue?] = ["standby": "ready"]

  @Test func readyStandbyWaitsWithoutSidecarProbes() async throws {
    let fixture = AdmissionFixture()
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
    (Pods.app(annotations: ready, spec: ["restartPolicy": "Never"]), "restartPolicy"),
    (
      Pods.app(annotations: ready, spec: ["initContainers": [Pods.container("db")]]), "container db"
    ),
    (Pods.app(["readinessProbe": https], annotations: ready), "uses HTTPS"),
    (Pods.app(["lifecycle": ["postStart": http]], annotations: ready), "postStart"),
    (Pods.app(["livenessProbe": http], annotations: ready, spec: ["hostNetwork": true]), "ports"),
  ]
  private static let http: JSONValue = ["httpGet": ["port": 80]]
  private static let https: JSONValue = ["httpGet": ["port": 443, "scheme": "HTTPS"]]

  @Test(arguments: unreadyStandbys)
  func standbyThatCannotBeReadyIsRefused(pod: JSONValue, advice: String) async throws {
    try await AdmissionFixture().expectRefusal(
      of: pod, .invalidStandby, mentioning: advice)
  }

  @Test func readyStandbyNeedsTheController() async throws {
    let pod = Pods.app(annotations: Self.ready)
    var fixture = AdmissionFixture()
    fixture.hook.canLabelHolders = false
    try await fixture.expectRefusal(of: pod, .invalidStandby, mentioning: "--enable-controller")
  }

  // MARK: - DNS

  private static let resolver = "nameserver 10.96.0.10\n"
  private static let policies: [([String: JSONValue], Bool)] = [
    ([:], false), (["dnsPolicy": "ClusterFirst"], false), (["dnsPolicy": "Default"], true),
    (["dnsPolicy": "None"], true), (["hostNetwork": true], true),
    (["hostNetwork": true, "dnsPolicy": "ClusterFirst"], true),
    (["hostNetwork": true, "dnsPolicy": "ClusterFirstWithHostNet"], false),
  ]

  @Test(arguments: policies, [true, false])
  func onlyTheSidecarGetsClusterDNS(
    policy: (spec: [String: JSONValue], isMounted: Bool), usesNativeSidecar: Bool
  ) async throws {
    let fixture = AdmissionFixture {
      $0.usesNativeSidecar = usesNativeSidecar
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
    let volume = admitted.pod["spec"]?["volumes"]?.array?.first { $0["name"] == mount["name"] }
    let item = volume?["downwardAPI"]?["items"]?[0]
    let field = policy.isMounted ? "metadata.annotations['\(annotation)']" : nil
    #expect(item?["fieldRef"]?["fieldPath"]?.string == field)
    #expect(try await fixture.create(admitted.pod).response.patch == nil)
  }

  @Test(arguments: [true, false])
  func unknownDNSSettingsWarnIfTheStoreHasNames(hasNames: Bool) async throws {
    let admitted = try await AdmissionFixture { $0.storeHasHostNames = hasNames }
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
