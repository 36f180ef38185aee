import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract
import Synchronization

/// Applies the rules to one key, in the order of ``applyLeaderRules(_:_:)``.
///
/// ## What happens to a Pod on a dead node
///
/// 1. The node becomes *not ready*. ``NoticeRule`` tells a holder there, through the store, that it is
///    stranded. A sidecar that still lives gives way if its application has stopped and a Pod waits.
/// 2. No rule frees the lock or permit, because the application may still run: ``ReleaseRule`` acts only
///    on a kubelet's word. A dead sidecar stops renewing, so the store or the witness ends its grant.
/// 3. A waiting Pod acquires. With `standby: ready`, ``HolderLabelRule`` removes the old Pod's holder
///    label, and then sets the new one's.
/// 4. With a lock, once the node is *unreachable* and the store shows that the Pod neither holds nor
///    waits, ``EvictionRule`` deletes the Pod. If that has no persistent volumes, it forces the deletion
///    for a ReplicaSet, and with the annotation `force-delete`. It evicts nothing while most nodes are
///    unreachable or in a leader's first 15 seconds. It leaves bare and deferred Pods, those that tolerate the
///    node for over five minutes, a Job's that has no status or has succeeded, and a StatefulSet's unless it may
///    force them. No rule ends a Pod on an unready node unless ``VolumeRule`` has found its volumes safe.
/// 5. Kubernetes deletes the other Pods when their tolerations end. If one is still in the store five
///    seconds after its grace period or its forced deletion, ``NoticeRule`` tells it to stop, and ends its
///    direct renewals.
/// 6. A Pod that stays terminating keeps a `Recreate` rollout waiting. So once the store does not know a
///    ReplicaSet's Pod that step 4 will not force out, ``EvictionRule`` removes it from its ReplicaSet.
/// 7. If the replacement was refused meanwhile, ``MissingPodsRule`` wakes its workload when the key is free.
final class KeyReconciler: Sendable {
  /// The memory of the rules that only the leader applies. The next leader starts without it.
  private struct LeaderRules {
    var since: Duration?
    var release = ReleaseRule()
    var unusedClaims = UnusedClaimRule()
    var holderLabel = HolderLabelRule()
    var queue = QueueRule()
    var notices = NoticeRule()
    var volumes = VolumeRule()
    var eviction = EvictionRule()
    var outdatedPods = OutdatedPodRule()
    var adoption = AdoptionRule()
    var fallback = FallbackRule()
    var gates = GateRule()
    var incumbents = IncumbentRule()
    var deferral = DeferralRule()
    var rollout = RolloutRule()
    var condition = ConditionRule()
    var events = EventRule()
    var queueReport = QueueReportRule()
    var cannotStart = CannotStartRule()
    var status = StatusRule()
    var noSidecar = NoSidecarRule()
  }

  private struct Memory {
    var leader = LeaderRules()
    var missingPods = MissingPodsRule()
  }

  /// One reconciliation.
  private struct Pass {
    var view: KeyView
    /// Collects the due times of all rules.
    var next = Decision()
  }

  /// The rules look at each Pod and entry. A large key pauses this long for each, so that a stream of
  /// changes cannot keep a core busy.
  private static let pausePerObject = Duration.microseconds(50)
  private static let shortestPause = Duration.milliseconds(5)
  /// How long the rules share one read of the store.
  private static let recordLifetime = Duration.milliseconds(100)

  private let cache: ClusterCache
  private let actions: ActionPerformer
  private let time: any TimeSource
  private let memories = Mutex<[NamespacedKey: Memory]>([:])

  init(cache: ClusterCache, actions: ActionPerformer, time: any TimeSource) {
    self.cache = cache
    self.actions = actions
    self.time = time
  }

  /// Returns when the key is due again without a change. Two calls for one key must not overlap.
  func reconcile(_ key: NamespacedKey) async -> Duration? {
    let (dueAt, size, leaderSince) = await applyRules(to: key)
    // The view is gone by now, so a change during the pause does not copy the key's entries.
    let pause = Self.pausePerObject * size
    if pause >= Self.shortestPause { try? await time.sleep(for: pause) }
    return cache.leaderSince == leaderSince ? dueAt : time.now
  }

  /// - Returns: When the key is due, how many objects it has, and under which leader the rules have run.
  private func applyRules(to key: NamespacedKey) async -> (Duration?, Int, Duration?) {
    var pass = Pass(view: cache.takeView(of: key))
    var memory = memories.withLock { $0.removeValue(forKey: key) } ?? Memory()
    if memory.leader.since != pass.view.leaderSince {
      memory.leader = LeaderRules(since: pass.view.leaderSince)
      let gauges: [KeyGauges.Name] = [
        .runningPods, .unguardedPods, .guardOff, .waitingEntries, .oldestWait,
      ]
      await actions.perform(gauges.map { .export($0, [:]) }, for: &pass.view)
    }
    if pass.view.leaderSince != nil { await applyLeaderRules(&memory.leader, &pass) }
    await apply(&memory.missingPods, &pass)

    let view = pass.view
    let size =
      view.pods.count + view.podsWithoutSidecar.count + view.workloads.count
      + (view.queue?.entries.count ?? 0)
    if size > 0 || view.isGuardOff || pass.next.dueAt != nil {
      memories.withLock { [memory] in $0[key] = memory }
    }
    return (pass.next.dueAt, size, view.leaderSince)
  }

  /// What frees the key comes first, then what starts the next Pod, and what only reports comes last.
  private func applyLeaderRules(_ rules: inout LeaderRules, _ pass: inout Pass) async {
    await apply(&rules.release, &pass)
    await apply(&rules.unusedClaims, &pass)
    await apply(&rules.holderLabel, &pass)
    pass.view.jobsOverQuota = rules.cannotStart.jobsOverQuota
    await apply(&rules.queue, &pass)
    await apply(&rules.notices, &pass)
    await apply(&rules.volumes, &pass)
    pass.view.volumeChecks = rules.volumes.answers
    await apply(&rules.eviction, &pass)
    await apply(&rules.outdatedPods, &pass)
    await apply(&rules.adoption, &pass)
    await apply(&rules.fallback, &pass)
    pass.view.holds = rules.adoption.holds
    pass.view.holds.formUnion(rules.fallback.holds)
    await apply(&rules.gates, &pass)
    await apply(&rules.incumbents, &pass)
    pass.view.incumbents = rules.incumbents.workloads
    await apply(&rules.deferral, &pass)
    await apply(&rules.rollout, &pass)
    await apply(&rules.condition, &pass)
    await apply(&rules.events, &pass)
    pass.view.turns = rules.queue.turns
    pass.view.refusedEntries = rules.queue.refusals.reasons
    await apply(&rules.queueReport, &pass)
    await apply(&rules.cannotStart, &pass)
    pass.view.isServedUnguarded = rules.deferral.isServedUnguarded
    pass.view.explanations = pass.view.holds.reasons.merging(rules.fallback.failures) { $1 }
      .mapValues(Problem.rollout).merging(rules.cannotStart.failures.mapValues(Problem.start)) {
        $1
      }
    await apply(&rules.status, &pass)
    await apply(&rules.noSidecar, &pass)
  }

  private func apply(_ rule: inout some KeyRule, _ pass: inout Pass) async {
    var decision = await decide(&rule, &pass.view)
    let view = pass.view
    await actions.perform(view.permitted(decision.actions), for: &pass.view) { action, error in
      if error == nil { rule.didPerform(action, now: time.now) }
      guard let error = error as? KubernetesError, error.isRefusal else { return }
      decision.decideAgain(at: rule.wasRefused(action, because: error.message, view))
    }
    pass.next.decideAgain(at: decision.dueAt)
  }

  private func decide(_ rule: inout some KeyRule, _ view: inout KeyView) async -> Decision {
    // A rule must not act on an old read. A failed one still counts, so that an outage costs one timeout.
    if let readAt = view.reads.readAt, time.now - readAt > Self.recordLifetime {
      view.reads.records = view.reads.records.filter { $1 == nil }
      view.reads.readAt = nil
    }
    view.now = time.now
    view.unixMilliseconds = time.unixMilliseconds
    while true {
      var attempt = rule
      do {
        let decision = try attempt.decide(view)
        rule = attempt
        return decision
      } catch {
        await read(error, into: &view)
      }
    }
  }

  /// Adds the store's answer to the view, or that the request has failed. `StoreMonitor` reports an outage.
  private func read(_ query: KeyView.Query, into view: inout KeyView) async {
    switch query {
    case .record(let allowsCached):
      view.reads.readAt = view.reads.readAt ?? time.now
      let record = try? await actions.store.read(
        view.key, allowsCached ? .recent : .current, deadline: actions.deadline)
      // After a failure, no other rule waits for the store again.
      view.reads.records.updateValue(record, forKey: allowsCached && record != nil)
    case .wasRefused:
      let notice = Notice(.refused, key: view.key)
      view.reads.wasRefused = .some(
        try? await actions.notices.wasPosted(notice, deadline: actions.deadline))
    case .isPosted(let notice):
      view.reads.notices.updateValue(
        try? await actions.notices.isPosted(notice, deadline: actions.deadline), forKey: notice)
    }
  }
}
