import JSON
import Kubernetes
import PodInjection
import Testing

@testable import HookWebhook

/// Probes and store connections must bypass Istio's proxy.
@Suite struct IstioTests {
  private static let inbound = "traffic.sidecar.istio.io/excludeInboundPorts"
  private static let outbound = "traffic.sidecar.istio.io/excludeOutboundPorts"
  private static let meshed: JSONValue = [Pods.container("app"), Pods.container("istio-proxy")]

  private var webhookFixture: AdmissionFixture {
    var template = AdmissionFixture.template
    template.storePorts = [6379, 6380]
    return AdmissionFixture(template)
  }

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
    ("", "65531", "6379,6380"), ("80", "80,65531", "80,6379,6380"),
    ("80, 443", "80,443,65531", "80,443,6379,6380"),
    ("6380,65531", "6380,65531", "6380,65531,6379"), ("*", "*", "*"),
    ("65531,6379,6380", "65531,6379,6380", "65531,6379,6380"),
  ])
  func existingExclusionsAreKept(
    present: String, inbound: String, outbound: String
  ) async throws {
    let pod = Pods.pod(
      annotations: [Self.inbound: .string(present), Self.outbound: .string(present)],
      spec: ["containers": Self.meshed])
    let admitted = try await webhookFixture.admit(pod).pod
    #expect(admitted.annotation(Self.inbound) == inbound)
    #expect(admitted.annotation(Self.outbound) == outbound)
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
    #expect(pod.annotation(Self.outbound) == "6379,6380")
  }

  @Test func initContainerAndCNIPluginExemptTheAPIServer() async throws {
    var template = AdmissionFixture.template
    template.storePorts = [9444]
    template.apiServerRange = "10.96.0.1/32"
    let setup = Pods.container("istio-init", ["args": ["istio-iptables", "-x", "", "-d", "15020"]])
    let containers: JSONValue = [Pods.container("app"), Pods.container("istio-proxy")]
    let fixture = AdmissionFixture(template)
    let pod = try await fixture.admit(
      Pods.pod(spec: ["initContainers": [setup], "containers": containers])
    ).pod
    #expect(
      pod.container("istio-init")?["args"]?.words
        == ["istio-iptables", "-x", "10.96.0.1/32", "-d", "15020,65531", "-o", "9444"])
    #expect(pod.annotation("traffic.sidecar.istio.io/excludeOutboundIPRanges") == "10.96.0.1/32")
    #expect(try await fixture.create(pod).response.patch == nil)
  }

  /// Istio is injected between the two calls. Only the port exclusions are added.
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
    expected["metadata"]?["annotations"]?[Self.outbound] = "6379,6380"
    let bypassed = "exactly-one-pod-hook.kaidotio.github.io/bypassed-proxies"
    expected["metadata"]?["annotations"]?[bypassed] = "istio-proxy"
    #expect(second.pod == expected)
    #expect(try await webhookFixture.create(second.pod).response.patch == nil)
  }
}
