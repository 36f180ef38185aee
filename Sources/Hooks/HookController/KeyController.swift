import Coordination
import Core
import CoreMetrics
package import HookStatus
package import Kubernetes
import Logging
package import PodContract
package import PodInjection
import ServiceLifecycle

/// The webhook's controller: it passes each key that ``ClusterCache`` reports as changed to
/// ``KeyReconciler``, and takes part in the election of the leader.
package struct KeyController: Service {
  /// The workers and the two recorders of Events each need a connection.
  package static let connectionCount = WorkQueue<NamespacedKey>.workers + 2
  /// The workers of three kinds of lookups, of wakes and of reports each need a connection, and so does the watch
  /// of the reports.
  package static let backgroundConnectionCount = 5 * WorkQueue<NamespacedKey>.workers + 1
  /// For how long a refused Pod wants its key if the leader cannot see its creator.
  private static let unknownCreatorLifetime = Duration.seconds(60)

  private let cache: ClusterCache
  private let lookups: LookupResolver
  private let actions: ActionPerformer
  private let election: LeaderElection
  private let time: any TimeSource

  /// Creates the controller of a cache's hook. The caller runs it, the cache and ``reports``.
  ///
  /// - Parameters:
  ///   - client: Writes what the planners decide. It needs ``connectionCount`` connections.
  ///   - backgroundClient: For lookups, wakes and reports. It needs ``backgroundConnectionCount`` connections.
  ///   - storePorts: The TCP ports at which sidecars reach the store.
  ///   - replica: The name of this webhook Pod.
  ///   - isTrusted: Whether a sidecar with these CAs accepts the webhook's certificate.
  package init(
    cache: ClusterCache, collector: any ClaimCollector, client: KubernetesClient,
    backgroundClient: KubernetesClient, storePorts: [Int], replica: String,
    isTrusted: @escaping @Sendable (_ trustBundle: String) -> Bool
  ) {
    let (hook, identity) = (cache.hook, cache.identity)
    let (metrics, time, logger) = (cache.metrics, cache.time, cache.logger)
    func recorder(interval: Duration) -> PodEventRecorder {
      PodEventRecorder(
        client, controller: identity.eventReporter, instance: replica, interval: interval,
        time: time,
        logger: logger)
    }
    let events = PodEventReporter(
      recorder: recorder(interval: .milliseconds(100)), identity: identity,
      resource: hook.store.resource, storePorts: storePorts)
    let waker = WorkloadWaker(time: time) { workload in
      do {
        let size = try await WorkloadClient(backgroundClient).wake(
          workload, at: time.unixMilliseconds)
        metrics.wakes.increment()
        return size
      } catch {
        let name = "\(workload.namespace)/\(workload.name)"
        logger.warning(
          "a workload could not be woken", metadata: ["name": "\(name)", "reason": "\(error)"])
        return nil
      }
    }
    let statuses = StatusPublisher(
      client: backgroundClient, cache: cache, identity: identity, time: time, logger: logger)
    self.cache = cache
    self.time = time
    lookups = LookupResolver(
      client: backgroundClient, identity: identity, drivers: cache.drivers, isTrusted: isTrusted,
      isServing: LookupResolver.isServing(backgroundClient), time: time, logger: logger)
    actions = ActionPerformer(
      writer: PlanWriter(client: client, notices: hook.notices, identity: identity),
      disks: DiskWriter(client: client, identity: identity, drivers: cache.drivers),
      store: hook.store, cache: cache, collector: collector, waker: waker, events: events,
      queueEvents: recorder(interval: .milliseconds(20)), statuses: statuses, metrics: metrics,
      time: time, logger: logger)
    // Replicas of earlier versions use this name too.
    election = LeaderElection(
      hook.locks, of: identity.name("reaper"), candidate: replica, time: time, logger: logger)
  }

  /// The `Lock` or `Semaphore` objects.
  package var reports: Informer<KeyStatusResource.Object> { actions.statuses.objects }

  /// Takes note of an admission that was no dry run.
  ///
  /// - Parameter workload: Has an empty kind for a bare Pod.
  package func record(
    _ outcome: AdmissionOutcome, for key: NamespacedKey, of workload: WorkloadReference
  ) {
    if outcome == .taken || outcome == .exhausted {
      let lifetime = workload.isBuiltIn ? Notice.interval : Self.unknownCreatorLifetime
      cache.noteRefusal(of: key, until: time.now + lifetime)
    } else if outcome == .granted, !workload.isBuiltIn {
      cache.forgetRefusals(of: key)
    }
  }

  package func run() async throws {
    let reconciler = KeyReconciler(cache: cache, actions: actions, time: time)
    actions.metrics.leader.record(0)
    try? await cancelWhenGracefulShutdown {
      try await withThrowingDiscardingTaskGroup { group in
        group.addTask { try await actions.events.recorder.run() }
        group.addTask { try await actions.queueEvents.run() }
        group.addTask { try await actions.waker.run() }
        group.addTask { try await actions.collector.run() }
        group.addTask { try await cache.runLookups(with: lookups) }
        group.addTask { try await election.run(lead) }
        try await cache.changedKeys.run(reconciler.reconcile)
      }
    }
  }

  private func lead() async throws {
    actions.metrics.leader.record(1)
    defer { actions.metrics.leader.record(0) }
    var sweptAt = cache.gaps.current
    try await withThrowingDiscardingTaskGroup { group in
      group.addTask { try await actions.statuses.lead() }
      if !cache.drivers.isEmpty {
        group.addTask { try await FenceLifter(cache: cache, disks: actions.disks).run() }
      }
      // Releases the claims of Pods that were deleted while no leader watched.
      while true {
        sweptAt = try await cache.gaps.first { [sweptAt] in $0 > sweptAt ? $0 : nil }
        try await actions.collector.sweep()
      }
    }
  }
}
