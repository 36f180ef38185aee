import Coordination
import Core
import Kubernetes
import Logging
import NIOPosix
import ServiceLifecycle

/// The webhook's optional services that use the Kubernetes API: version detection, and the reaper,
/// which releases locks and permits that Pods left behind.
struct ClusterServices: Sendable {
  /// Chooses how to stop a Pod that loses its lock. `nil` without `--fence auto`.
  private(set) var fenceDetector: FenceDetector?
  /// `nil` unless the reaper is enabled and sidecars are native.
  private(set) var claimCollector: OrphanedClaimCollector?
  /// Whether the reaper runs, which maintains the holder label.
  private(set) var labelsHolders = false
  /// Everything that must run. Empty without access to the API server.
  private(set) var services: [any Service] = []

  /// - Parameters:
  ///   - claimTTL: How long a claim (a lock or permit acquired at admission) lasts if no sidecar
  ///     takes it over.
  ///   - replica: The name of this webhook Pod.
  init(
    _ configuration: ClusterConfiguration, identity: HookIdentity, template: SidecarTemplate,
    claims: any ClaimProvider, claimTTL: Duration, store: HookStore, replica: String,
    time: any TimeSource, logger: Logger
  ) {
    guard let access = configuration.access else {
      if let reason = configuration.accessError {
        logger.warning(
          "no access to the API server: fence detection and the reaper are disabled",
          metadata: ["reason": "\(reason)"])
      }
      return
    }
    let client = KubernetesClient(
      access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      readFile: ClusterConfiguration.readFile)
    if template.isFenceAutomatic {
      let detector = FenceDetector(time: time, logger: logger) { try await client.version() }
      fenceDetector = detector
      services.append(detector)
    }
    guard configuration.isReaperEnabled else { return }
    labelsHolders = true
    let metrics = ReaperMetrics()
    let releaser: any ResourceReleaser =
      switch store {
      case .locks(let locks): LockReleaser(store: locks)
      case .semaphores(let permits, _, _): PermitReleaser(store: permits)
      }
    services.append(
      PodReaper(
        client: client, identity: identity, store: store, releaser: releaser,
        deletesUsurped: configuration.deletesUsurped,
        election: LeaderElection(
          store.lockStore, of: identity.name("reaper"), candidate: replica,
          now: time.unixSeconds, time: time, logger: logger),
        events: PodEventRecorder(
          client, as: EventReporter(controller: identity.name("webhook"), instance: replica),
          time: time, logger: logger),
        metrics: metrics, time: time, logger: logger))
    // With an ordinary sidecar, the application may be running before the claim is taken over.
    guard template.usesNativeSidecar else { return }
    let label = identity.lockIDLabel
    let collector = OrphanedClaimCollector(
      claims, claimTTL: claimTTL,
      hasPod: { key, token in
        try await client.hasPod(
          PodSelector(namespace: key.namespace, label: "\(label)=\(token.publicID)"))
      }, metrics: metrics, time: time, logger: logger)
    claimCollector = collector
    services.append(collector)
  }
}
