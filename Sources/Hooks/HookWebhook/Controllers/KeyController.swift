import Coordination
import Core
import CoreMetrics
import HookStatus
import Kubernetes
import Logging
import PodContract
import PodInjection
import ServiceLifecycle

/// The webhook's controller: it passes each key that ``ClusterCache`` reports as changed to
/// ``KeyReconciler``, and takes part in the election of the leader.
struct KeyController: Service {
  /// The workers, the two recorders of Events and the search each need a connection.
  static let connectionCount = WorkQueue<NamespacedKey>.workers + 3

  let cache: ClusterCache
  let queries: QueryResolver
  let actions: ActionPerformer
  let election: LeaderElection
  let collector: OrphanedClaimCollector
  let time: any TimeSource
  let logger: Logger

  /// Takes note of an admission that was no dry run.
  ///
  /// - Parameters:
  ///   - key: Nil if the annotations are invalid.
  ///   - controller: Has an empty kind for a bare Pod.
  func record(
    _ outcome: AdmissionOutcome, for key: NamespacedKey?, of controller: WorkloadReference
  ) {
    let key = key ?? NamespacedKey(namespace: controller.namespace, key: "")
    cache.updateSuspects(of: key) {
      $0.record(outcome, of: controller, for: key, now: time.now)
    }
  }

  func run() async throws {
    let reconciler = KeyReconciler(cache: cache, queries: queries, actions: actions, time: time)
    let search = ControllerSearch(queries: queries, cache: cache, time: time, logger: logger)
    actions.metrics.leader.record(0)
    try? await cancelWhenGracefulShutdown {
      try await withThrowingDiscardingTaskGroup { group in
        group.addTask { try await actions.events.recorder.run() }
        group.addTask { try await actions.queueEvents.run() }
        group.addTask { try await search.run() }
        group.addTask { try await election.run(lead) }
        try await cache.changedKeys.run(reconciler.reconcile)
      }
    }
    // Another replica then refuses and remembers them.
    try? await time.withDeadline(time.now + .seconds(2)) {
      await concurrentForEach(cache.refusedControllers) {
        try? await actions.perform(.wake($0), NamespacedKey(namespace: $0.namespace, key: ""))
      }
    }
  }

  private func lead() async throws {
    actions.metrics.leader.record(1)
    defer { actions.metrics.leader.record(0) }
    var sweptAt = cache.gaps.current
    try await withThrowingDiscardingTaskGroup { group in
      group.addTask { try await cache.lead() }
      // Releases the claims of Pods that were deleted while no leader watched.
      while true {
        sweptAt = try await cache.gaps.first { [sweptAt] in $0 > sweptAt ? $0 : nil }
        try await collector.sweep(actions.store)
      }
    }
  }
}
