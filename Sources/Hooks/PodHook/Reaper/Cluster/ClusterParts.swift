package import Coordination
import Kubernetes
import Logging
import NIOPosix
import ServiceKit
package import ServiceLifecycle

/// What the webhook does with the cluster's API server: learns its version, and looks after Pods.
package struct ClusterParts: Sendable {
  /// Those that were given, followed if that is asked for.
  package let claims: any Claims
  /// The fence `auto`; nil: the fence is what the options say.
  package let fence: ServerFence?
  /// What has to run.
  package let services: [any Service]

  /// - Parameters:
  ///   - claimTime: after which claims end by themselves.
  ///   - locks: elect the replica that looks after Pods.
  ///   - permits: what Pods hold; nil: they hold locks.
  ///   - instance: this process, for people.
  package init(
    _ configuration: ClusterConfiguration, identity: HookIdentity, template: SidecarTemplate,
    claims: any Claims, claimTime: Duration, locks: any LockStore,
    permits: (any SemaphoreStore)? = nil, instance: String, time: any MonotonicTime,
    telemetry: Telemetry
  ) {
    let logger = telemetry.logger
    guard let access = configuration.access else {
      if let fault = configuration.fault {
        logger.warning(
          "the API server is not asked: the fence stays as it is, and no Pods are looked after",
          metadata: ["reason": "\(fault)"])
      }
      (self.claims, fence, services) = (claims, nil, [])
      return
    }
    let client = KubernetesClient(
      access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      readFile: ClusterConfiguration.readFile)
    var services: [any Service] = []
    fence =
      template.isFenceAutomatic
      ? ServerFence(time: time, logger: logger) { try await client.version() } : nil
    if let fence { services.append(fence) }
    guard configuration.isReaping else {
      (self.claims, self.services) = (claims, services)
      return
    }
    let metrics = ReaperMetrics()
    services.append(
      PodReaper(
        client: client, identity: identity,
        holdings: permits.map { PermitHoldings(store: $0) } ?? LockHoldings(store: locks),
        usurpedLocks: configuration.deletesUsurped ? locks : nil,
        leadership: Leadership(
          locks, of: identity.name("reaper"), candidate: instance, now: WallClock.now.seconds,
          time: time, logger: logger),
        events: PodEvents(
          client, as: EventReporter(controller: identity.name("webhook"), instance: instance),
          time: .init(time), wallClock: { Self.now() }, logger: logger),
        metrics: metrics, time: time, logger: logger))
    // Without a gate the application may run before its sidecar has taken the claim over.
    guard template.isGated else {
      (self.claims, self.services) = (claims, services)
      return
    }
    let label = identity.lockIDLabel
    let pods = ClaimedPods(
      claims, lifetime: claimTime,
      hasPod: { key, token in
        try await client.hasPod(
          PodSelection(namespace: key.namespace, label: "\(label)=\(token.publicID)"))
      }, metrics: metrics, time: time, logger: logger)
    services.append(pods)
    (self.claims, self.services) = (FollowedClaims(claims: claims, pods: pods), services)
  }

  /// Learns what the first admission depends on. Ends within seconds, whatever happens.
  package func prepare() async { await fence?.refresh() }

  /// The API takes exactly six digits behind the seconds.
  private static func now() -> String {
    let (seconds, milliseconds) = WallClock.now
    return LogTimestamp.text(seconds: seconds, milliseconds: milliseconds).dropLast() + "000Z"
  }
}
