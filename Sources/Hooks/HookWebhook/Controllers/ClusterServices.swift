import HookStatus
import Coordination
import Core
import Kubernetes
import Logging
import PodContract
import PodInjection
import ServiceLifecycle
import StoreAccess
import TLS

/// The reaper's services, which use the Kubernetes API to release locks and permits that Pods left
/// behind, the waker of refused controllers, and the caches of the queue and of resource policies.
struct ClusterServices: Sendable {
  /// The most searches for Pods that admissions run at once. Two watches share their client.
  private static let podSearches = 16

  /// Marks this installation's Pods in the store; `nil` if the webhook has no service account.
  let issuer: String?
  let claimCollector: OrphanedClaimCollector
  /// Whether a controller's workload has Pods without the sidecar.
  let hasUnguardedPods: @Sendable (ControllerReference, _ deadline: Duration) async throws -> Bool
  let waker: ControllerWaker
  let queue: QueueCache
  let policyCaches: [ResourcePolicyCache]
  /// Everything that must run.
  let services: [any Service]

  /// Returns `nil` after a warning if there is no access to the API server. That is not an error,
  /// because guarded Pods cannot be created while the webhook is down.
  ///
  /// - Parameters:
  ///   - storePorts: The TCP ports at which sidecars reach the store.
  ///   - replica: The name of this webhook Pod.
  init?(
    _ cluster: ClusterAccess, identity: HookIdentity,
    claims: any ClaimProvider, limits: PermitLimits?, store: HookStore, storePorts: [Int],
    replica: String, certificates: ServingCertificates,
    time: any TimeSource, logger: Logger
  ) {
    // Admissions have their own connections, so that they cannot hold up the reaper.
    guard let client = cluster.makeClient(), let wakerClient = cluster.makeClient(),
      let listClient = cluster.makeClient(maximumConnections: 3),
      let queueClient = cluster.makeClient(maximumConnections: QueueCache.watchCount),
      let admissionClient = cluster.makeClient(maximumConnections: Self.podSearches + 2)
    else {
      logger.warning(
        "no access to the API server: the reaper is disabled",
        metadata: ["reason": "\(cluster.unavailableReason)"])
      return nil
    }
    let metrics = ReaperMetrics()
    issuer = cluster.clientID.map { "\($0)/\(identity.serviceName)" }
    waker = ControllerWaker(
      client: wakerClient, identity: identity, rules: claims.annotationRules, store: store,
      issuer: issuer, time: time, logger: logger)
    queue = QueueCache(
      client: queueClient, identity: identity, limits: limits,
      time: time, logger: logger)
    let label = identity.lockIDLabel
    let share = FairShare(
      "searches for Pods", slots: Self.podSearches, waitingPerKey: 4096, time: time)
    claimCollector = OrphanedClaimCollector(
      // A claim that is released in error only makes its Pod wait.
      claims, issuer: issuer ?? "\(cluster.server)/\(identity.serviceName)",
      findPods: { namespace, ids, timeout in
        let deadline = time.now + timeout
        return try await share.run(for: namespace, deadline: deadline) {
          try await admissionClient.podLabels(
            label, among: ids, in: namespace, timeout: deadline - time.now)
        }
      }, metrics: metrics, time: time, logger: logger)
    hasUnguardedPods = { controller, deadline in
      try await share.run(for: controller.namespace, deadline: deadline) {
        try await time.withDeadline(deadline) {
          try await !ControllerClient(admissionClient)
            .pods(ofWorkload: controller, lacking: identity.managedLabel).isEmpty
        }
      }
    }
    let reaper = PodReaper(
      client: client, listClient: listClient, identity: identity, store: store,
      storePorts: storePorts, replica: replica,
      issuer: issuer, waker: waker, collector: claimCollector, queue: queue, limits: limits,
      isTrusted: { bundle in
        certificates.chain.map { CertificateSet.trustBundle(bundle, hasSigned: $0) } ?? true
      }, metrics: metrics,
      time: time, logger: logger)
    policyCaches = [
      ResourcePolicyCache("LimitRanges", client: admissionClient, time: time, logger: logger) {
        try ResourcePolicy(limitRange: $0)
      },
      ResourcePolicyCache("ResourceQuotas", client: admissionClient, time: time, logger: logger) {
        try ResourcePolicy(quota: $0)
      },
    ]
    let placement = ReplicaPlacementMonitor(
      client: client, replica: replica, namespace: cluster.namespace, time: time, logger: logger)
    services = [queue, reaper, waker, placement] + policyCaches
  }
}
