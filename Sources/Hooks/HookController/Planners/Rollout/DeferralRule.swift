import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Lets the Pods with the condition `deferred` request their locks or permits.
///
/// - A Pod is admitted with it while its workload has Pods without the key. Each of those counts as a
///   holder, so a rollout can replace them one by one.
/// - So is a Pod while the key has other `UnguardedHolders`. They count too, unless ``IncumbentRule`` knows
///   its workload.
/// - So is a Pod while another revision of its Deployment has one. It keeps the condition until it is
///   prepared, so that a Pod that cannot start takes nothing from one that can.
///
/// Nothing defers a Pod later, so no holder is ever stopped.
struct DeferralRule: KeyRule {
  private struct Progress {
    var unguarded = UnguardedPods()
    /// The other workloads' Pods without the key. Nil until they are known.
    var others: UnguardedHolders?
    /// The UIDs of the Pods that lack nothing but room.
    var candidates: [String] = []
    /// When one of these last changed.
    var changedAt: Duration
    var dueAt = Duration.zero
  }

  /// A rollout that makes no progress is checked less and less often.
  private static let intervals = Duration.seconds(1)...Duration.seconds(15)
  /// The shortest interval while a placeholder is Ready, and so gets requests that it cannot serve.
  private static let placeholderInterval = Duration.milliseconds(250)

  /// Its planner sets these two before each decision.
  var holds = RolloutHolds()
  var incumbents: Set<WorkloadReference> = []
  private var workloads: [WorkloadReference?: Progress] = [:]
  /// The UIDs of Pods that may have lost the condition although the watch does not show it yet.
  private var chosen: Set<String> = []

  /// Whether a deferred Pod's application still runs in a Pod without the key.
  var isServedUnguarded: Bool { workloads.values.contains(where: \.unguarded.isServing) }

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let controllers = Set(view.pods.filter { !$0.hasEnded }.compactMap(\.controller))
      .union(view.workloads.filter { $0.kind == .replicaSet }.map(\.workload))
    let revisions = Dictionary(grouping: controllers, by: \.workload)
    let held = holds.pods
    func isCandidate(_ pod: ManagedPod) -> Bool {
      let isAlone = pod.controller.flatMap { revisions[$0.workload]?.count } ?? 1 == 1
      let isHeld = pod.isGated || held.contains(pod.reference.uid)
      return pod.condition == .deferred && !isHeld
        && (pod.isPrepared || isAlone && !pod.isPlaceholder)
    }
    let pods = view.pods.filter { $0.isStaying && !$0.isLetThrough }
    chosen.formIntersection(pods.map(\.reference.uid))
    let known = exchange(&workloads, with: [:])
    for (owner, pending) in Dictionary(grouping: pods, by: \.controller) {
      var progress = known[owner] ?? Progress(changedAt: view.now)
      let waiting = pending.filter(isCandidate)
      let uids = waiting.map(\.reference.uid).sorted()
      let others = view.unguardedHolders(delaying: owner, incumbents: incumbents)
      let hasOtherHolders = exchange(&progress.others, with: others) != others
      if exchange(&progress.candidates, with: uids) != uids || hasOtherHolders {
        progress.changedAt = view.now
        if !uids.isEmpty { progress.dueAt = view.now }
      }
      let isDue = view.now >= progress.dueAt
      if let owner {
        if case .pods(let unguarded) = view.answers[.unguardedPods(owner)] {
          decision.actions += advance(
            waiting, of: owner.workload, beside: unguarded, &progress, view)
        } else if isDue {
          decision.actions.append(.lookUp(.unguardedPods(owner)))
        }
      } else if isDue {
        decision.actions += advance(waiting, of: nil, beside: .init(), &progress, view)
      }
      var interval = (view.now - progress.changedAt) / 20
      interval = min(max(interval, Self.intervals.lowerBound), Self.intervals.upperBound)
      if pending.contains(where: { $0.isPlaceholder && $0.isReady }) {
        interval = Self.placeholderInterval * (interval / Self.intervals.lowerBound)
      }
      progress.dueAt = isDue ? view.now + interval : min(progress.dueAt, view.now + interval)
      workloads[owner] = progress
    }
    decision.decideAgain(at: workloads.values.map(\.dueAt).min())
    return decision
  }

  private mutating func advance(
    _ waiting: [ManagedPod], of workload: WorkloadReference?,
    beside unguarded: UnguardedPods,
    _ progress: inout Progress, _ view: KeyView
  ) -> [KeyAction] {
    if exchange(&progress.unguarded, with: unguarded) != unguarded { progress.changedAt = view.now }
    guard let others = progress.others else { return [] }
    // The Jobs of one CronJob look unrelated. They take up no room of another workload, or a long queue
    // would keep its rollout from finishing.
    let uids = Set(waiting.map(\.reference.uid))
    let guardedCount = view.pods.count { pod in
      let uid = pod.reference.uid
      let isRequesting = pod.condition != .deferred || !uids.contains(uid) && chosen.contains(uid)
      let isRelated =
        pod.controller?.workload == workload
        || pod.controller?.kind == "Job" && workload?.kind == "Job"
      // The queue leaves room for the Pods without the key before it lets an entry go.
      let isRival = !others.isEmpty && view.queue?.entries[uid]?.isWaiting != true
      return isRequesting && !pod.hasEnded && !pod.isPlaceholder
        && (isRelated || pod.isPermanentHolder || isRival)
    }
    let unguardedCount = unguarded.count + others.count
    // Two leaders would choose the same Pods, and a patch that has failed is repeated.
    func rank(_ pod: ManagedPod) -> (Int, Int, String) {
      (pod.isPlaceholder ? 1 : 0, chosen.contains(pod.reference.uid) ? 0 : 1, pod.reference.name)
    }
    var actions: [KeyAction] = []
    for (index, pod) in waiting.sorted(by: { rank($0) < rank($1) }).enumerated() {
      let hasRoom = unguardedCount == 0 || unguardedCount + guardedCount + index < pod.capacity
      guard hasRoom || pod.isPlaceholder else {
        actions.append(
          .report(
            pod.reference, others.isEmpty ? .deferred(behind: unguarded) : .delayed(by: others)))
        continue
      }
      chosen.insert(pod.reference.uid)
      // Admission does not set the limit for a deferred Pod, so set it now.
      if view.resource == .permit { actions.append(.setLength(pod.capacity)) }
      actions.append(.direct(pod.reference, .run))
    }
    return actions
  }
}
