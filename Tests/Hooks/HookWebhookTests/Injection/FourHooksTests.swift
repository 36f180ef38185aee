import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

/// Both hooks and two variants of each on one Pod, in every order in which the API server may call
/// their webhooks.
@Suite struct FourHooksTests {
  private enum Hook: Int, CaseIterable {
    case one, blueOne, atLeast, blueAtLeast
  }

  /// The four webhooks, each with its own store.
  private struct Installed {
    let one: [AdmissionFixture]
    let atLeast: [PermitAdmissionFixture]

    init(_ change: (inout SidecarTemplate) -> Void) {
      func template(port: Int) -> SidecarTemplate {
        var template = SidecarTemplate(image: "hook:1", probePort: port)
        template.secret = "store"
        change(&template)
        return template
      }
      one = [nil, "blue"].map { AdmissionFixture(template(port: 65531), variant: $0) }
      atLeast = [nil, "blue"].map { PermitAdmissionFixture(template(port: 65530), variant: $0) }
    }

    func create(_ hook: Hook, _ pod: JSONValue) async throws -> PodAdmission.Verdict {
      hook.rawValue < 2
        ? try await one[hook.rawValue].create(pod)
        : try await atLeast[hook.rawValue - 2].create(pod)
    }

    func identity(_ hook: Hook) -> HookIdentity {
      hook.rawValue < 2 ? one[hook.rawValue].identity : atLeast[hook.rawValue - 2].identity
    }

    /// Expects exactly one claim per hook.
    func expectOneClaimEach(_ tokens: [Hook: Token]) async throws {
      for hook in [Hook.one, .blueOne] {
        let store = one[hook.rawValue].store
        #expect(try await store.owner(Example.key)?.record.token == tokens[hook])
        #expect(store.calls.count { $0 == .acquire } == 1)
      }
      for hook in [Hook.atLeast, .blueAtLeast] {
        let queue = atLeast[hook.rawValue - 2].queue
        #expect(try await queue.inFlight().map(\.token) == [tokens[hook]])
        #expect(queue.calls.count { $0 == .pop } == 1)
      }
    }
  }

  static let orders: [[Int]] = (0..<4).flatMap { first in
    (0..<4).filter { $0 != first }.flatMap { second in
      let rest = (0..<4).filter { $0 != first && $0 != second }
      return [[first, second] + rest, [first, second] + rest.reversed()]
    }
  }

  private func pod(isHostNetwork: Bool = false, second: String = "log") -> JSONValue {
    var notes: [String: JSONValue?] = [:]
    for variant in [nil, "blue"] {
      let identity = HookIdentity.exactlyOne(variant: variant)
      notes[identity.guardAnnotation] = "true"
      notes[identity.keyAnnotation] = "k"
      notes[identity.expirationAnnotation] = "60"
      let other = HookIdentity.atLeastSemaphore(variant: variant)
      notes[other.guardAnnotation] = "true"
      notes[other.keyAnnotation] = "k"
      notes[other.lengthAnnotation] = "3"
      notes[other.expirationAnnotation] = "10"
    }
    return Pods.pod(
      annotations: notes, labels: ["sidecar.istio.io/inject": "true"],
      spec: [
        "initContainers": [Pods.container("migrate")], "hostNetwork": .bool(isHostNetwork),
        "containers": [Pods.container("app"), Pods.container(second)],
      ])
  }

  /// Admits the Pod by all four, then calls all four again.
  private func admit(
    _ order: [Int], isHostNetwork: Bool = false, second: String = "log",
    _ change: (inout SidecarTemplate) -> Void = { _ in }
  ) async throws -> (Installed, pod: JSONValue, tokens: [Hook: Token]) {
    let installed = Installed(change)
    let hooks = order.compactMap { Hook(rawValue: $0) }
    try #require(Set(hooks).count == 4)
    var pod = pod(isHostNetwork: isHostNetwork, second: second)
    var tokens: [Hook: Token] = [:]
    for hook in hooks {
      let verdict = try await installed.create(hook, pod)
      #expect(verdict.outcome == .granted)
      let admitted = try Admitted(verdict, pod, installed.identity(hook))
      pod = admitted.pod
      tokens[hook] = admitted.token
    }
    for hook in hooks {
      let again = try await installed.create(hook, pod)
      #expect(again.outcome == .reinvoked && again.response.patch == nil)
    }
    try await installed.expectOneClaimEach(tokens)
    return (installed, pod, tokens)
  }

  private func sidecars(_ pod: JSONValue, _ installed: Installed) throws -> [Hook: JSONValue] {
    var sidecars: [Hook: JSONValue] = [:]
    for hook in Hook.allCases {
      let sidecar: JSONValue = try #require(
        pod.container(installed.identity(hook).containerName))
      sidecars[hook] = sidecar
    }
    return sidecars
  }

  @Test(arguments: orders)
  func noConflictsInAnyOrder(_ order: [Int]) async throws {
    let (installed, pod, tokens) = try await admit(order, second: "istio-proxy")
    let names = pod.names(of: "initContainers")
    #expect(names.count == 5 && Set(names).count == 5 && names.last == "migrate")
    #expect(pod.names(of: "containers") == ["app", "istio-proxy"])
    var ports: Set<Int> = []
    for (hook, sidecar) in try sidecars(pod, installed) {
      let port = try #require(sidecar["readinessProbe"]?["httpGet"]?["port"]?.integer)
      #expect(sidecar.argument("--probe-address") == ":\(port)")
      ports.insert(port)
      let identity = installed.identity(hook)
      #expect(pod.label(identity.managedLabel) == "true")
      #expect(pod.label(identity.lockIDLabel) == tokens[hook]?.publicID)
      let fencingToken = pod.annotation(identity.fencingTokenAnnotation)
      #expect(fencingToken == (hook.rawValue < 2 ? "1" : nil))
      #expect(sidecar["volumeMounts"]?[0]?["name"] == .string(identity.containerName + "-secret"))
    }
    #expect(ports.count == 4)
    #expect(pod["metadata"]?["labels"]?.object?.members.count == 9)
    let volumes = (pod["spec"]?["volumes"]?.array ?? []).compactMap { $0["name"]?.string }
    #expect(volumes.count == 14 && Set(volumes).count == 14)
    let excluded = pod.annotation("traffic.sidecar.istio.io/excludeInboundPorts") ?? ""
    let inbound = excluded.split(separator: ",").compactMap { Int($0) }
    #expect(inbound.count == 4 && Set(inbound) == ports)
    #expect(pod.annotation("traffic.sidecar.istio.io/excludeOutboundPorts") == nil)
  }

  @Test(arguments: orders)
  func hostNetworkSocketsHaveDifferentNames(_ order: [Int]) async throws {
    let (installed, pod, _) = try await admit(order, isHostNetwork: true, second: "istio-proxy")
    let addresses = try sidecars(pod, installed).values.compactMap {
      $0.argument("--probe-address")
    }
    #expect(addresses.count == 4 && Set(addresses).count == 4)
    #expect(addresses.allSatisfy { $0.hasPrefix("unix:@") })
    #expect(pod.annotation("traffic.sidecar.istio.io/excludeInboundPorts") == nil)
  }

  @Test(arguments: orders)
  func ordinarySidecarsAcquireInTheOrderOfTheirWebhooks(_ order: [Int]) async throws {
    let (installed, pod, _) = try await admit(order) {
      $0.usesNativeSidecar = false
      $0.position = .last
    }
    let identities = order.compactMap { Hook(rawValue: $0) }.map(installed.identity)
    #expect(pod.names(of: "containers") == ["app", "log"] + identities.map(\.containerName))
    #expect(pod.names(of: "initContainers") == ["migrate"] + identities.map(\.installerName))
    for (index, identity) in identities.enumerated() {
      let arguments = pod.container(identity.containerName)?["args"]?.words ?? []
      let prerequisites = SidecarSettings(containerArguments: arguments)?.prerequisiteDirectories
      #expect(prerequisites == identities.prefix(index).map(\.grantDirectory))
      #expect(pod.command(of: identity.installerName)?.first == "/pod-supervisor")
      #expect(pod.command()?.contains(identity.supervisorPath) == true)
    }
  }
}
