import JSON

/// How a container's probes and lifecycle hooks behave while its supervisor waits for a grant.
struct ContainerProbes {
  /// A network probe that fails while the supervisor waits.
  struct UnservedProbe {
    let probe: NetworkProbe
    /// What to change, as the end of a sentence about the probe.
    let advice: String
  }

  /// The probes that the supervisor responds to, including other containers' probes of its ports.
  fileprivate(set) var served: [NetworkProbe] = []
  fileprivate(set) var unserved: [UnservedProbe] = []
  /// Whether the container must restart after a wait. Waiting uses up the postStart hook, the
  /// startup probe and the liveness probe's initial delay, and can pass a readiness probe.
  fileprivate(set) var isWaitSensitive: Bool
  let hasHTTPPostStart: Bool
  /// Whether a preStop hook delays SIGTERM without the supervisor noticing the termination.
  let hasUnwrappedPreStop: Bool

  private static let defaultPeriod = 10

  init(_ container: PodManifest.Container) throws(JSONError) {
    let postStart = try container.node.field("lifecycle", "postStart")
    let preStop = try container.node.field("lifecycle", "preStop")
    let liveness = try container.node.field("livenessProbe")
    let delay = try liveness?.field("initialDelaySeconds")?.integer ?? 0
    let period = try liveness?.field("periodSeconds")?.integer ?? Self.defaultPeriod
    let hasStartupProbe = try container.node.field("startupProbe")?.isObject == true
    isWaitSensitive = postStart?.isObject == true || hasStartupProbe || delay > period
    hasHTTPPostStart = try postStart?.field("httpGet")?.isObject == true
    let preStopActions = [try preStop?.field("sleep"), try preStop?.field("httpGet")]
    hasUnwrappedPreStop = preStopActions.contains { $0?.isObject == true }
  }

  /// The values of the supervisor's `--probe` option, such as `http:8080`.
  var listeners: [String] {
    // Any listener satisfies a TCP probe.
    let protocolPorts = Set(served.filter { $0.scheme != "tcp" }.map(\.port))
    var seen: Set<String> = []
    return served.filter { $0.scheme != "tcp" || !protocolPorts.contains($0.port) }
      .map { "\($0.scheme):\($0.port)" }.filter { seen.insert($0).inserted }
  }

  /// The `User-Agent` headers that probes set. The supervisor recognizes HTTP probes by this header.
  var userAgents: [String] { served.compactMap(\.userAgent) }

  /// Whether the kubelet would restart the container, or skip part of its start, if it had to wait.
  var needsStartupGate: Bool {
    isWaitSensitive || unserved.contains { !$0.probe.isReadiness }
  }
}

extension PodPlan {
  /// Assigns each network probe to the supervisor of the container that serves its port: the one
  /// that declares the port, or else the one that has the probe.
  mutating func assignNetworkProbes(of pod: PodManifest) throws(JSONError) {
    var indexes: [String: Int] = [:]
    var declarers: [Int: [Int]] = [:]
    for (index, container) in containers.map(\.container).enumerated() {
      indexes[container.name] = index
      // Such a container has ended before the probes of later ones begin.
      if try container.runsToCompletion() { continue }
      for port in try container.declaredPorts() {
        declarers[port, default: []].append(index)
      }
    }
    var mustFail: [(port: Int, container: Int)] = []
    for probe in try NetworkProbe.all(in: pod) {
      guard let prober = indexes[probe.container] else { continue }
      let candidates = declarers[probe.port] ?? []
      let owner = candidates.contains(prober) ? prober : candidates.first ?? prober
      guard containers[owner].isSupervised else { continue }
      if probe.usesTLS {
        containers[owner].probes?.unserved.append(
          .init(probe: probe, advice: "uses HTTPS; use HTTP, tcpSocket or exec"))
      } else if pod.isHostNetwork, candidates.isEmpty {
        // Only a declared port keeps other Pods that bind it off this node.
        containers[owner].probes?.unserved.append(
          .init(probe: probe, advice: "uses host port \(probe.port); add it to ports"))
      } else if probe.isReadiness, standby == .unready {
        mustFail.append((probe.port, containers[prober].isSupervised ? prober : owner))
      } else {
        containers[owner].probes?.served.append(probe)
      }
    }
    // A listener also passes readiness probes, and only a restart makes the kubelet forget that.
    let servedPorts = Set(containers.flatMap { $0.probes?.served ?? [] }.map(\.port))
    for (port, index) in mustFail where servedPorts.contains(port) {
      containers[index].probes?.isWaitSensitive = true
    }
  }
}
