import Core
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Lets the first guarded Pods of a workload request their locks or permits, as its unguarded Pods go.
///
/// A Pod is admitted with the condition `deferred` while its workload has Pods without the sidecar.
/// Each of those counts as a holder, so a rollout can replace them one by one. Nothing defers a Pod
/// later, so no holder is ever stopped.
final class AdoptionController: Sendable {
  /// What the controller does in Kubernetes.
  struct Effects: Sendable {
    /// Lists the unguarded Pods of a controller's workload, with a consistent read.
    var findUnguarded: @Sendable (ControllerReference) async throws -> [KubernetesPod]
    /// Removes a Pod's condition.
    var endDeferral: @Sendable (ManagedPod) async throws -> Void
    /// Tells a Pod the names of those that it waits for.
    var report: @Sendable (ManagedPod, _ unguarded: [String]) -> Void
  }

  private struct Group: Hashable {
    let key: NamespacedKey
    let workload: ControllerReference?
  }

  private struct Progress {
    /// The names of the unguarded Pods, and when they last changed.
    var unguarded: [String] = []
    var changedAt: Duration
    var dueAt = Duration.zero
    /// Whether an unguarded Pod runs the application.
    var isServed = false
    /// The UIDs of Pods that may have lost the condition although the watch does not show it yet.
    var chosen: Set<String> = []
  }

  /// A rollout that makes no progress is checked less and less often, down to this interval.
  private static let maximumInterval = Duration.seconds(15)

  private let effects: Effects
  private let time: any TimeSource
  private let logger: Logger
  private let groups = Mutex<[Group: Progress]>([:])

  init(effects: Effects, time: any TimeSource, logger: Logger) {
    self.effects = effects
    self.time = time
    self.logger = logger
  }

  /// The keys of deferred Pods whose applications still run in unguarded Pods.
  var servedKeys: Set<NamespacedKey> {
    Set(groups.withLock { $0 }.filter(\.value.isServed).keys.map(\.key))
  }

  /// Ends the deferral of the Pods for which there is room.
  ///
  /// - Parameter pods: All Pods of the watch.
  func check(_ pods: [ManagedPod]) async {
    let deferred = Dictionary(
      grouping: pods.filter { $0.condition == .deferred && !$0.isBeingDeleted && !$0.hasEnded }
    ) { Group(key: $0.key, workload: $0.controller?.workload) }
    let now = time.now
    let known = groups.withLock { $0 }.filter { deferred[$0.key] != nil }
    groups.withLock { $0 = known }
    let due = deferred.filter { known[$0.key]?.dueAt ?? now <= now }
    await concurrentForEach(Array(due)) { [self] group, waiting in
      var progress = known[group] ?? Progress(changedAt: now)
      do {
        try await advance(waiting, beside: guardedCount(of: group, among: pods), &progress)
      } catch {
        logger.warning(
          "a deferral could not be ended", metadata: ["key": "\(group.key)", "reason": "\(error)"])
      }
      progress.dueAt = now + min((now - progress.changedAt) / 20, Self.maximumInterval)
      groups.withLock { $0[group] = progress }
    }
  }

  /// Counts the guarded Pods that take up room. Another workload's Jobs do not, or a long queue would
  /// keep the rollout from finishing.
  private func guardedCount(of group: Group, among pods: [ManagedPod]) -> Int {
    pods.count {
      $0.key == group.key && $0.condition != .deferred && !$0.hasEnded
        && ($0.controller?.workload == group.workload || $0.isPermanent && $0.stage == .started)
    }
  }

  private func advance(
    _ waiting: [ManagedPod], beside guardedCount: Int, _ progress: inout Progress
  ) async throws {
    var unguarded: [KubernetesPod] = []
    if let controller = waiting.compactMap(\.controller).max(by: { $0.name < $1.name }) {
      unguarded = try await effects.findUnguarded(controller)
    }
    let names = unguarded.map(\.reference.name)
    if exchange(&progress.unguarded, with: names) != names { progress.changedAt = time.now }
    progress.isServed = unguarded.contains {
      !$0.isBeingDeleted && $0.containers.contains { !$0.isInit && $0.state == .running }
    }
    progress.chosen.formIntersection(waiting.map(\.reference.uid))
    // Two leaders would choose the same Pods, and a patch that has failed is repeated.
    func rank(_ pod: ManagedPod) -> (Int, String) {
      (progress.chosen.contains(pod.reference.uid) ? 0 : 1, pod.reference.name)
    }
    for (index, pod) in waiting.sorted(by: { rank($0) < rank($1) }).enumerated() {
      if names.isEmpty || names.count + guardedCount + index < pod.capacity {
        progress.chosen.insert(pod.reference.uid)
        try await effects.endDeferral(pod)
      } else {
        effects.report(pod, names)
      }
    }
  }
}
