import Coordination
import JSON
import Kubernetes
import Testing

@testable import PodHook

/// Probes and lifecycle hooks of containers whose supervisor may have to wait.
@Suite struct SupervisedProbeTests {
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
    (["readinessProbe": https], []),
  ]

  @Test(arguments: networkProbes)
  func supervisorListensOnTheContainersOwnProbePorts(
    fields: [String: JSONValue], listeners: [String]
  ) async throws {
    var pod = Pods.app(fields)
    pod.insertContainer(
      Pods.runnable("other", ["ports": [["containerPort": 9000]]]), in: "containers")
    let admitted = try await AdmissionFixture.supervising().admit(pod)
    #expect(
      admitted.pod.command() == Pods.wrapper(listeners.flatMap { ["--probe", $0] }) + ["/app"])
    for (name, value) in fields { #expect(admitted.pod.container("app")?[name] == value) }
  }

  @Test func supervisorLearnsAProbesOwnUserAgent() async throws {
    let headers: JSONValue = [
      ["name": "Accept", "value": "*/*"], ["name": "user-Agent", "value": "check $(A)"],
    ]
    let admitted = try await AdmissionFixture.supervising().admit(
      Pods.app(["livenessProbe": ["httpGet": ["port": 80, "httpHeaders": headers]]]))
    let options = ["--probe", "http:80", "--probe-user-agent", "check $$(A)"]
    #expect(admitted.pod.command() == Pods.wrapper(options) + ["/app"])
  }

  /// Another Pod on the node could need an undeclared port.
  @Test(arguments: [true, false])
  func hostPortsAreBoundOnlyIfDeclared(isDeclared: Bool) async throws {
    let probe: JSONValue = ["httpGet": ["host": "127.0.0.1", "port": 80]]
    let ports: JSONValue = isDeclared ? [["containerPort": 80]] : []
    let admitted = try await AdmissionFixture.supervising().admit(
      Pods.app(["readinessProbe": probe, "ports": ports], spec: ["hostNetwork": true]))
    #expect(admitted.pod.command()?.contains("http:80") == isDeclared)
    let readiness = admitted.sidecar["readinessProbe"]
    #expect(readiness?["exec"]?["command"]?.words?.last == "/held/\(admitted.token.publicID)")
    #expect(readiness?["periodSeconds"] == 2)
  }

  @Test func probeThatIstioRedirectedKeepsItsPort() async throws {
    let fixture = AdmissionFixture.supervising()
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

  @Test func execProbesAndHooksAreWrapped() async throws {
    let probes = ["startupProbe", "livenessProbe", "readinessProbe"]
    var fields = Dictionary(uniqueKeysWithValues: probes.map { ($0, Self.exec) })
    fields["lifecycle"] = ["postStart": Self.exec, "preStop": Self.exec]
    let admitted = try await AdmissionFixture.supervising().admit(Pods.app(fields))
    let app = try #require(admitted.pod.container("app"))
    let handlers = probes.map { app[$0] } + ["postStart", "preStop"].map { app["lifecycle"]?[$0] }
    for handler in handlers {
      #expect(
        handler?["exec"]?["command"]?.words == Pods.wrapper(mode: "exec") + ["check", "$(A)"])
    }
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
  ]

  @Test(arguments: sensitivities)
  func onlyPodsThatCannotWaitInTheSupervisorGetAStartupGate(
    fields: [String: JSONValue], restarts: Bool, needsGate: Bool
  ) async throws {
    for (isTaken, restartPolicy) in [(false, "Always"), (true, "Always"), (false, "Never")] {
      let fixture = AdmissionFixture.supervising()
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
