import CoreMetrics
import Coordination
import Core
import HookAdmission
import HookController
import HookFacts
import HookStatus
import Kubernetes
import Logging
import PodContract
import PodInjection
import ServiceLifecycle

/// Assembles what needs `--enable-controller`: the informers, the controller, and the searches for Pods
/// that admission makes.
struct ClusterServices: Sendable {
  /// The most searches for Pods that admissions run at once. Two watches share their client.
  private static let podSearches = 16

  /// Marks this installation's Pods in the store; `nil` if the webhook has no service account.
  let issuer: String?
  let claimCollector: OrphanedClaimCollector
  let searches: PodAdmission.Searches
  let cache: ClusterCache
  let controller: KeyController
  private let policies: [Informer<ResourcePolicy>]
  /// Everything that must run.
  let services: [any Service]

  /// Returns `nil` without access to the API server.
  ///
  /// - Parameters:
  ///   - makeClient: Returns a client with this many connections of its own, for admission or the controller.
  ///   - clientID: Distinguishes the cluster, if the webhook has a service account.
  ///   - server: The API server's address.
  ///   - nodes: The caller runs it.
  ///   - storePorts: The TCP ports at which sidecars reach the store.
  ///   - drivers: The CSI drivers whose detach revokes access.
  ///   - replica: The name of this webhook Pod.
  ///   - isTrusted: Whether a sidecar with these CAs accepts the webhook's certificate.
  init?(
    makeClient: (_ connections: Int, _ isForAdmission: Bool) -> KubernetesClient?,
    clientID: String?, server: String,
    nodes: Informer<KubernetesNode>, identity: HookIdentity, claims: ClaimProvider,
    storePorts: [Int], drivers: Set<String>, replica: String,
    isTrusted: @escaping @Sendable (_ trustBundle: String) -> Bool, metrics: ControllerMetrics,
    time: any TimeSource, logger: Logger
  ) {
    // Admissions, lookups, wakes and reports have their own connections, so that they cannot hold up a rule.
    guard let client = makeClient(KeyController.connectionCount + ClusterCache.watchCount, false),
      let admissionClient = makeClient(Self.podSearches + 2, true),
      let backgroundClient = makeClient(KeyController.backgroundConnectionCount, false)
    else { return nil }
    issuer = clientID.map { "\($0)/\(identity.serviceName)" }
    let store = claims.hook.store
    let label = identity.lockIDLabel
    let share = FairShare(
      "searches for Pods", slots: Self.podSearches, waitingPerKey: 4096, time: time)
    claimCollector = OrphanedClaimCollector(
      // A claim that is released in error only makes its Pod wait.
      claims, issuer: issuer ?? "\(server)/\(identity.serviceName)",
      findPods: { namespace, ids, timeout in
        let deadline = time.now + timeout
        return try await share.run(for: namespace, deadline: deadline) {
          try await admissionClient.podLabels(
            label, among: ids, in: namespace, timeout: deadline - time.now)
        }
      }, didRelease: { metrics.released(.unclaimed) }, time: time, logger: logger)
    let hook = claims.hook
    let source = KeySource(
      store: store, locks: hook.locks, notices: hook.notices,
      annotationRules: { hook.annotationRules },
      limits: { hook.limits?.isKnown == false ? nil : hook.limits?.current ?? KeyLimits() })
    cache = ClusterCache(
      client: client, nodes: nodes, identity: identity, hook: source,
      issuer: store.backend.traits.canSpanClusters ? issuer : nil, drivers: drivers,
      metrics: metrics, time: time,
      logger: logger)
    let search = WorkloadSearch(client: admissionClient, identity: identity)
    @Sendable func inTurn<Result: Sendable>(
      of namespace: String, _ deadline: Duration,
      _ search: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
      try await share.run(for: namespace, deadline: deadline) {
        try await time.withDeadline(deadline, search)
      }
    }
    searches = PodAdmission.Searches(
      unguardedPods: { [cache] controller, deadline in
        let pods = try await inTurn(of: controller.namespace, deadline) {
          try await search.unguardedPods(of: controller).pods
        }
        cache.noteUnguardedPods(pods.count, of: controller)
        return pods
      },
      replicas: { key, namespace, deadline in
        try await inTurn(of: namespace, deadline) {
          try await search.replicas(withKey: key, in: namespace)
        }
      },
      revisions: { replicaSet, object, deadline in
        try await inTurn(of: replicaSet.namespace, deadline) {
          try await search.revisions(beside: replicaSet, object)
        }
      })
    controller = KeyController(
      cache: cache, collector: claimCollector, client: client, backgroundClient: backgroundClient,
      storePorts: storePorts, replica: replica, isTrusted: isTrusted)
    policies = [
      Informer(admissionClient, .all("limitranges"), time: time, logger: logger) {
        try ResourcePolicy(limitRange: $0)
      },
      Informer(admissionClient, .all("resourcequotas"), time: time, logger: logger) {
        try ResourcePolicy(quota: $0)
      },
    ]
    services = [cache, controller.reports, controller] + policies
  }

  /// Lets admission use the cache, the searches and the queue, and tell the controller of its decisions.
  func connect(_ admission: inout PodAdmission) {
    admission.claimCollector = claimCollector
    admission.didDecide = { controller.record($0, for: $1, of: $2) }
    admission.canLabelHolders = true
    admission.queuedCount = { cache.waitingCount(in: $0) }
    admission.isRequeued = { cache.isRequeued($0) }
    admission.existingPods = { cache.pods(of: $0) }
    admission.history = { cache.history(of: $0, key: $1) }
    admission.resourcePolicies = { resourcePolicies(in: $0) }
    admission.searches = searches
    admission.mayHaveRevokedMounts = { cache.mayHaveRevokedMounts }
    admission.isFullyGuarded = { cache.isFullyGuarded($0, by: $1) }
    admission.unguardedHolders = { cache.unguardedHolders(of: $0) }
  }

  /// What the operator's page shows beside the store.
  var snapshot: ClusterSnapshot {
    ClusterSnapshot(queue: cache.queue ?? QueueSnapshot(), controller.reports.all)
  }

  /// The LimitRanges and ResourceQuotas of a namespace. Until they are listed, there are none.
  func resourcePolicies(in namespace: String) -> [ResourcePolicy] {
    policies.flatMap { $0.objects(in: namespace).values }.sorted { $0.title < $1.title }
  }
}

extension OrphanedClaimCollector: ClaimCollector {}
