import Core
import HookStatus
import PodContract
import Synchronization

/// Takes a key from the cache through the planners to the reports, in the order of ``lead(_:_:)``.
/// docs/design/controller.md describes each step.
final class KeyReconciler: Sendable {
  /// The memory of what only the leader does. The next leader starts without it.
  private struct Leadership {
    var since: Duration?
    var volumes = VolumeRule()
    var recovery = RecoveryPlanner()
    var standby = HolderLabelRule()
    var queue = QueuePlanner()
    var rollout = RolloutPlanner()
    var reporter = KeyReporter()
  }

  private struct Memory {
    var leader = Leadership()
    var missingPods = MissingPodsRule()
  }

  /// A ``Memory`` takes kilobytes, which a dictionary would also reserve for each of its free slots.
  private final class MemoryBox: Sendable {
    let memory: Memory

    init(_ memory: Memory) { self.memory = memory }
  }

  /// The rules look at each Pod and entry. A large key pauses this long for each, so that a stream of
  /// changes cannot keep a core busy.
  private static let pausePerObject = Duration.microseconds(50)
  private static let shortestPause = Duration.milliseconds(5)

  private let cache: ClusterCache
  private let actions: ActionPerformer
  private let time: any TimeSource
  private let memories = Mutex<[NamespacedKey: MemoryBox]>([:])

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
    var pass = KeyPass(cache.takeView(of: key), actions: actions, time: time)
    var memory = memories.withLock { $0.removeValue(forKey: key)?.memory } ?? Memory()
    if memory.leader.since != pass.view.leaderSince {
      memory.leader = Leadership(since: pass.view.leaderSince)
      let gauges: [KeyGauges.Name] = [
        .runningPods, .unguardedPods, .guardOff, .waitingEntries, .oldestWait,
      ]
      await actions.perform(gauges.map { .export($0, [:]) }, for: &pass.view)
    }
    var findings = KeyFindings()
    if pass.view.leaderSince != nil { findings = await lead(&memory.leader, &pass) }
    memory.missingPods.turns = findings.turns
    await pass.apply(&memory.missingPods)

    let view = pass.view
    let size =
      view.pods.count + view.podsWithoutSidecar.count + view.workloads.count
      + (view.queue?.entries.count ?? 0)
    if size > 0 || view.isGuardOff || pass.next.dueAt != nil {
      memories.withLock { [box = MemoryBox(memory)] in $0[key] = box }
    }
    return (pass.next.dueAt, size, view.leaderSince)
  }

  /// What frees the key comes first, then what starts the next Pod, and what only reports comes last.
  private func lead(_ leader: inout Leadership, _ pass: inout KeyPass) async -> KeyFindings {
    await pass.apply(&leader.volumes)
    pass.view.volumeChecks = leader.volumes.answers
    var findings = KeyFindings()
    await leader.recovery.freeKey(with: &pass)
    await pass.apply(&leader.standby)
    await leader.queue.plan(with: &pass, adding: &findings)
    await leader.recovery.replacePods(with: &pass, adding: &findings)
    await leader.recovery.moveDisks(with: &pass, adding: &findings)
    await leader.rollout.plan(with: &pass, adding: &findings)
    await leader.recovery.labelPods(with: &pass)
    await leader.reporter.report(findings, with: &pass)
    return findings
  }
}
