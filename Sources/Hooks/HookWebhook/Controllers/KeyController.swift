import Coordination
import Core
import CoreMetrics
import HookStatus
import Kubernetes
import PodContract
import PodInjection
import ServiceLifecycle

/// The webhook's controller: it passes each key that ``ClusterCache`` reports as changed to
/// ``KeyReconciler``, and takes part in the election of the leader.
struct KeyController: Service {
  /// The workers and the two recorders of Events each need a connection.
  static let connectionCount = WorkQueue<NamespacedKey>.workers + 2
  /// For how long a refused Pod wants its key if the leader cannot see its creator.
  private static let unknownCreatorLifetime = Duration.seconds(60)

  let cache: ClusterCache
  let lookups: LookupResolver
  let actions: ActionPerformer
  let election: LeaderElection
  let time: any TimeSource

  /// Takes note of an admission that was no dry run.
  ///
  /// - Parameter workload: Has an empty kind for a bare Pod.
  func record(_ outcome: AdmissionOutcome, for key: NamespacedKey, of workload: WorkloadReference) {
    if outcome == .taken || outcome == .exhausted {
      let lifetime = workload.isBuiltIn ? Notice.interval : Self.unknownCreatorLifetime
      cache.noteRefusal(of: key, until: time.now + lifetime)
    } else if outcome == .granted, !workload.isBuiltIn {
      cache.forgetRefusals(of: key)
    }
  }

  func run() async throws {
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
      // Releases the claims of Pods that were deleted while no leader watched.
      while true {
        sweptAt = try await cache.gaps.first { [sweptAt] in $0 > sweptAt ? $0 : nil }
        try await actions.collector.sweep()
      }
    }
  }
}
