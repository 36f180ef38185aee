import Coordination
import Core
import Kubernetes
import Logging
import NIOPosix
import ServiceLifecycle

/// The reaper's services, which use the Kubernetes API to release locks and permits that Pods left
/// behind.
struct ClusterServices: Sendable {
  /// `nil` unless the reaper runs.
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
    _ configuration: ClusterConfiguration, identity: HookIdentity,
    claims: any ClaimProvider, claimTTL: Duration, store: HookStore, replica: String,
    time: any TimeSource, logger: Logger
  ) {
    guard let access = configuration.access else {
      if let reason = configuration.accessError {
        logger.warning(
          "no access to the API server: the reaper is disabled",
          metadata: ["reason": "\(reason)"])
      }
      return
    }
    guard configuration.isReaperEnabled else { return }
    let client = KubernetesClient(
      access, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      readFile: ClusterConfiguration.readFile)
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
        election: LeaderElection(
          store.lockStore, of: identity.name("reaper"), candidate: replica,
          now: time.unixSeconds, time: time, logger: logger),
        events: PodEventRecorder(
          client, as: EventReporter(controller: identity.name("webhook"), instance: replica),
          time: time, logger: logger),
        metrics: metrics, time: time, logger: logger))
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
