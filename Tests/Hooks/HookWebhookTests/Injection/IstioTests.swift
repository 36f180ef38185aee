import Foundation
import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookAdmission

/// The sidecar's probes and connections must bypass Istio's proxy, and the application's must not.
@Suite struct IstioTests {
  private static let inbound = "traffic.sidecar.istio.io/excludeInboundPorts"
  private static let outbound = "traffic.sidecar.istio.io/excludeOutboundPorts"
  private static let meshed: JSONValue = [Pods.container("app"), Pods.container("istio-proxy")]

  private var webhookFixture: AdmissionFixture { AdmissionFixture() }

  @Test(arguments: [
    ["sidecar.istio.io/inject": "true"], ["istio.io/rev": "stable"],
  ])
  func aLabelledPodIsLeftAloneUntilItHasTheProxy(labels: [String: String]) async throws {
    let pod = try await webhookFixture.admit(Pods.pod(labels: labels)).pod
    #expect(pod.annotation(Self.inbound) == nil && pod.annotation(Self.outbound) == nil)
  }

  @Test(arguments: ["containers", "initContainers"])
  func aPodWithTheProxyInsideIsExcluded(list: String) async throws {
    let proxy = Pods.container("istio-proxy")
    let containers = list == "containers" ? [Pods.container("app"), proxy] : [proxy]
    let pod = try await webhookFixture.admit(Pods.pod(spec: [list: .array(containers)])).pod
    #expect(pod.annotation(Self.inbound) == "65531")
  }

  @Test func otherPodsAreLeftAlone() async throws {
    let pod = try await webhookFixture.admit(Pods.pod()).pod
    #expect(pod.annotation(Self.inbound) == nil && pod.annotation(Self.outbound) == nil)
  }

  @Test(arguments: [
    ("", "65531"), ("80", "80,65531"), ("80, 443", "80,443,65531"), ("6380,65531", "6380,65531"),
    ("*", "*"),
  ])
  func existingExclusionsAreKept(present: String, inbound: String) async throws {
    let pod = Pods.pod(
      annotations: [Self.inbound: .string(present), Self.outbound: .string(present)],
      spec: ["containers": Self.meshed])
    let admitted = try await webhookFixture.admit(pod).pod
    #expect(admitted.annotation(Self.inbound) == inbound)
    #expect(admitted.annotation(Self.outbound) == present)
  }

  @Test func thePortThatWasChosenIsExcluded() async throws {
    let app = Pods.container("app", ["ports": [["containerPort": 65531]]])
    let pod = try await webhookFixture.admit(
      Pods.pod(spec: ["containers": [app, Pods.container("istio-proxy")]])
    ).pod
    #expect(pod.annotation(Self.inbound) == "65530")
  }

  @Test func hostNetworkPodHasNoInboundExclusion() async throws {
    let pod = try await webhookFixture.admit(
      Pods.pod(spec: ["containers": Self.meshed, "hostNetwork": true])
    ).pod
    #expect(pod.annotation(Self.inbound) == nil)
  }

  /// The Pods are as Istio 1.23 returned them.
  @Test(arguments: ["classic-cni", "classic-init", "native-cni", "native-init"])
  func onlyTheSidecarLeavesTheMesh(name: String) async throws {
    let path = try #require(
      Bundle.module.path(forResource: "Fixtures/istio-\(name)", ofType: "json"))
    var meshed = try JSONValue(parsing: String(contentsOfFile: path, encoding: .utf8))
    for (name, value) in Pods.pod()["metadata"]?["annotations"]?.object?.members ?? [] {
      meshed["metadata"]?["annotations"]?[name] = value
    }
    let fixture = webhookFixture
    let admitted = try await fixture.admit(meshed)
    let pod = admitted.pod
    #expect(admitted.sidecar["securityContext"]?["runAsGroup"] == 1337)
    #expect(admitted.sidecar.argument("--unguarded-containers") == "true")
    #expect(pod.container("app")?["securityContext"] == nil)
    for annotation in [Self.outbound, "traffic.sidecar.istio.io/excludeOutboundIPRanges"] {
      #expect(pod.annotation(annotation) == nil)
    }
    #expect(pod.annotation(Self.inbound)?.hasSuffix("65531") == true)
    let arguments = meshed.container("istio-init")?["args"]?.words
    #expect(
      pod.container("istio-init")?["args"]?.words
        == arguments?.map { $0 == "15090,15021,15020" ? "\($0),65531" : $0 })
    #expect(try await fixture.create(pod).response.patch == nil)
  }

  /// On OpenShift, the proxy gets IDs of its namespace.
  @Test func theSidecarTakesTheGroupThatTheProxyHas() async throws {
    let proxy = Pods.container("istio-proxy", ["securityContext": ["runAsGroup": 1_000_659_999]])
    let pod = Pods.pod(spec: ["containers": [Pods.container("app"), proxy]])
    let sidecar = try await webhookFixture.admit(pod).sidecar
    #expect(sidecar["securityContext"]?["runAsGroup"] == 1_000_659_999)
  }

  /// Istio is injected between the two calls.
  @Test func proxyInjectedLaterGetsTheExclusions() async throws {
    let webhookFixture = webhookFixture
    let app = Pods.container("app", ["ports": [["containerPort": 65531]]])
    var pod = try await webhookFixture.admit(Pods.pod(spec: ["containers": [app]])).pod
    let containers = pod["spec"]?["containers"]?.array ?? []
    pod["spec"]?["containers"] = .array(containers + [Pods.container("istio-proxy")])
    let second = try await webhookFixture.admit(pod)
    #expect(second.verdict.outcome == .reinvoked)
    var expected = pod
    expected["metadata"]?["annotations"]?[Self.inbound] = "65530"
    expected.editContainer("exactly-one-pod-sidecar") { sidecar in
      sidecar["securityContext"]?["runAsGroup"] = 1337
      sidecar["args"] = .words((sidecar["args"]?.words ?? []) + ["--unguarded-containers", "true"])
      let command = ["/pod-supervisor", "terminating", Pods.grantDirectory]
      sidecar["lifecycle"]?["preStop"] = ["exec": ["command": .words(command)]]
    }
    let bypassed = "exactly-one-pod-hook.kaidotio.github.io/bypassed-proxies"
    expected["metadata"]?["annotations"]?[bypassed] = "istio-proxy"
    #expect(second.pod == expected)
    #expect(try await webhookFixture.create(second.pod).response.patch == nil)
  }
}
