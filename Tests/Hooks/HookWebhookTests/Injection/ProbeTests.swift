import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookAdmission

/// Probes and lifecycle hooks of containers whose supervisor may have to wait.
@Suite struct ProbeTests {
  private static let http: JSONValue = ["httpGet": ["path": "/", "port": 80]]
  private static let https: JSONValue = ["httpGet": ["port": 443, "scheme": "HTTPS"]]
  private static let exec: JSONValue = ["exec": ["command": ["check", "$(A)"]]]

  private static let networkProbes: [([String: JSONValue], [String])] = [
    (["livenessProbe": http, "readinessProbe": http], ["http:80"]),
    (["livenessProbe": ["tcpSocket": ["port": 80]], "readinessProbe": http], ["http:80"]),
    (
      ["livenessProbe": ["tcpSocket": ["port": 1]], "readinessProbe": ["grpc": ["port": 2]]],
      ["tcp:1", "grpc:2"]
    ),
    (
      [
        "ports": [["name": "web", "containerPort": 81]],
        "readinessProbe": ["httpGet": ["port": "web"]],
      ], ["http:81"]
    ),
    (["readinessProbe": ["httpGet": ["port": "undeclared"]]], []),
    (["readinessProbe": ["httpGet": ["port": 80, "host": "example.test"]]], []),
    (["readinessProbe": ["httpGet": ["port": 9000]]], []),
  ]

  @Test(arguments: networkProbes)
  func readyStandbyListensOnTheContainersOwnProbePorts(
    fields: [String: JSONValue], listeners: [String]
  ) async throws {
    var pod = Pods.app(fields, annotations: ["standby": "ready"])
    pod.insertContainer(
      Pods.container("other", ["ports": [["containerPort": 9000]]]), in: "containers")
    let admitted = try await AdmissionFixture().admit(pod)
    #expect(
      admitted.pod.command() == Pods.wrapper(listeners.flatMap { ["--probe", $0] }) + ["/app"])
    for (name, value) in fields { #expect(admitted.pod.container("app")?[name] == value) }
  }

  @Test func supervisorLearnsAProbesOwnUserAgent() async throws {
    let headers: JSONValue = [
      ["name": "Accept", "value": "*/*"], ["name": "user-Agent", "value": "check $(A)"],
    ]
    let admitted = try await AdmissionFixture().admit(
      Pods.app(["livenessProbe": ["httpGet": ["port": 80, "httpHeaders": headers]]]))
    let options = ["--probe", "http:80", "--probe-user-agent", "check $$(A)"]
    #expect(admitted.pod.command() == Pods.wrapper(options) + ["/app"])
  }

  /// Another Pod on the node could need an undeclared port.
  @Test(arguments: [true, false])
  func hostPortsAreBoundOnlyIfDeclared(isDeclared: Bool) async throws {
    let probe: JSONValue = ["httpGet": ["host": "127.0.0.1", "port": 80]]
    let ports: JSONValue = isDeclared ? [["containerPort": 80]] : []
    let admitted = try await AdmissionFixture().admit(
      Pods.app(["livenessProbe": probe, "ports": ports], spec: ["hostNetwork": true]))
    #expect(admitted.pod.command()?.contains("http:80") == isDeclared)
    let readiness = admitted.sidecar["readinessProbe"]
    #expect(readiness?["exec"]?["command"]?.words?.last == "/held/\(admitted.token.publicID)")
    #expect(readiness?["periodSeconds"] == 2)
  }

  @Test func probeThatIstioRedirectedKeepsItsPort() async throws {
    let fixture = AdmissionFixture()
    var pod = try await fixture.admit(Pods.app(["livenessProbe": Self.http])).pod
    let path = "/app-health/app/livez"
    pod.editContainer { $0["livenessProbe"] = ["httpGet": ["path": .string(path), "port": 15020]] }
    let probers = JSONValue.string(#"{"\#(path)": {"httpGet": {"path": "/", "port": 80}}}"#)
    pod.insertContainer(
      Pods.container(
        "istio-proxy", ["env": [["name": "ISTIO_KUBE_APP_PROBERS", "value": probers]]]),
      in: "containers")
    #expect(
      try await fixture.admit(pod).pod.command() == Pods.wrapper(["--probe", "http:80"]) + ["/app"])
    pod.editContainer("istio-proxy") { $0["env"] = nil }
    #expect(try await fixture.admit(pod).pod.command() == Pods.wrapper() + ["/app"])
  }

  @Test(arguments: ["ready", "unready"])
  func execProbesAndHooksAreWrapped(standby: String) async throws {
    let probes = ["startupProbe", "livenessProbe", "readinessProbe"]
    var fields = Dictionary(uniqueKeysWithValues: probes.map { ($0, Self.exec) })
    fields["lifecycle"] = ["postStart": Self.exec, "preStop": Self.exec]
    let admitted = try await AdmissionFixture().admit(
      Pods.app(fields, annotations: ["standby": .string(standby)]))
    let app = try #require(admitted.pod.container("app"))
    for name in probes + ["postStart", "preStop"] {
      let handler = app[name] ?? app["lifecycle"]?[name]
      let fails = name == "readinessProbe" && standby == "unready"
      let wrapper = Pods.wrapper(fails ? ["--while-waiting", "fail"] : [], mode: "exec")
      #expect(handler?["exec"]?["command"]?.words == wrapper + ["check", "$(A)"])
    }
    #expect(admitted.sidecar["lifecycle"]?["preStop"] == nil)
  }

  @Test(arguments: [http, ["sleep": ["seconds": 5]]] as [JSONValue])
  func sidecarAnnouncesATerminationThatAPreStopHookHides(action: JSONValue) async throws {
    let fixture = AdmissionFixture()
    var pod = try await fixture.admit(Pods.app()).pod
    pod.editContainer { $0["lifecycle"] = ["preStop": action] }
    let second = try await fixture.admit(pod)
    #expect(second.verdict.outcome == .reinvoked)
    #expect(
      second.sidecar["lifecycle"]?["preStop"]?["exec"]?["command"]?.words == [
        "/pod-supervisor", "terminating", Pods.grantDirectory,
      ])
    #expect(try await fixture.create(second.pod).response.patch == nil)
  }

  @Test func unreadyStandbyDoesNotAnswerReadinessProbes() async throws {
    let admitted = try await AdmissionFixture().admit(
      Pods.app(["readinessProbe": Self.http, "livenessProbe": ["tcpSocket": ["port": 1]]]))
    #expect(admitted.pod.command() == Pods.wrapper(["--probe", "tcp:1"]) + ["/app"])
  }

  /// A Pod with `app` and a container `web` that declares the ports 80 and 443.
  private static func podWithSibling(
    _ fields: [String: JSONValue], web: [String: JSONValue] = [:],
    annotations: [String: JSONValue?] = [:]
  ) -> JSONValue {
    var pod = Pods.app(fields, annotations: annotations)
    var sibling = Pods.container("web", web)
    sibling["ports"] = [["containerPort": 80], ["containerPort": 443]]
    pod.insertContainer(sibling, in: "containers")
    return pod
  }

  @Test(arguments: ["", "app", "web"])
  func siblingsPortIsAnsweredByItsOwner(unguarded: String) async throws {
    let pod = Self.podWithSibling(
      ["livenessProbe": Self.http], annotations: ["unguarded-containers": .string(unguarded)])
    let admitted = try await AdmissionFixture().admit(pod).pod
    #expect(admitted.command()?.contains("--probe") == false)
    #expect(admitted.command(of: "web")?.contains("http:80") == (unguarded != "web"))
  }

  @Test func siblingsHTTPSPortCannotBeServed() async throws {
    try await AdmissionFixture().expectRefusal(
      of: Self.podWithSibling(["livenessProbe": Self.https], annotations: ["standby": "ready"]),
      .invalidStandby, mentioning: "livenessProbe of container app")
  }

  @Test func readinessProbeOnASiblingsAnsweredPortNeedsARestart() async throws {
    let pod = Self.podWithSibling(["readinessProbe": Self.http], web: ["livenessProbe": Self.http])
    let admitted = try await AdmissionFixture().admit(pod).pod
    #expect(
      admitted.command() == Pods.wrapper(["--after-wait", "restart", "--after-fence", "wait"]) + [
        "/app"
      ])
    #expect(admitted.command(of: "web")?.contains("--after-wait") == false)
  }

  /// A container's fields, whether it restarts after a wait, and whether it needs the gate.
  private static let sensitivities: [([String: JSONValue], Bool, Bool)] = [
    ([:], false, false),
    (["lifecycle": ["preStop": exec], "readinessProbe": https], false, false),
    (["livenessProbe": ["tcpSocket": ["port": 80], "initialDelaySeconds": 10]], false, false),
    (["livenessProbe": ["tcpSocket": ["port": 80], "initialDelaySeconds": 11]], true, true),
    (["lifecycle": ["postStart": ["sleep": ["seconds": 1]]]], true, true),
    (["startupProbe": exec], true, true),
    (["livenessProbe": https], false, true),
    (["readinessProbe": http], false, false),
    (["readinessProbe": http, "livenessProbe": ["tcpSocket": ["port": 80]]], true, true),
  ]

  @Test(arguments: sensitivities)
  func onlyPodsThatCannotWaitInTheSupervisorGetAStartupGate(
    fields: [String: JSONValue], restarts: Bool, needsGate: Bool
  ) async throws {
    for (isTaken, restartPolicy) in [(false, "Always"), (true, "Always"), (false, "Never")] {
      let fixture = AdmissionFixture()
      if isTaken { try await fixture.occupy() }
      let pod = Pods.app(
        fields, annotations: ["policy": "wait"], spec: ["restartPolicy": .string(restartPolicy)])
      let admitted = try await fixture.admit(pod)
      #expect(admitted.pod.command()?.contains("--after-wait") == restarts)
      let gate: JSONValue = [
        "httpGet": ["path": .string("/startupz/\(admitted.token.publicID)?wait"), "port": 65531],
        "periodSeconds": 1, "timeoutSeconds": 25, "failureThreshold": 2_147_483_647,
      ]
      let hasGate = needsGate && (isTaken || restartPolicy == "Never")
      #expect(admitted.sidecar["startupProbe"] == (hasGate ? gate : nil))
    }
  }
}
