import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// A Job that has been resumed, with its Pods, or a Pod without such a Job that has lost its gate.
struct AdmittedEntry: Sendable {
  typealias Pod = (entry: QueueEntry, state: ManagedPod)

  /// The Job controller tries at least this often to create a Pod.
  private static let longestJobBackoff = Duration.seconds(60)

  let entry: QueueEntry
  /// The Pods that can still run, and that hold the lock or a permit.
  let holders: [ManagedPod]
  /// The Pods that can still run, and that hold nothing. Those that are furthest come first.
  let waitingPods: [Pod]
  /// A Pod whose application has ended, but which its Job still counts as active.
  let lingeringPod: ManagedPod?
  /// How many permits it has, with those that its ending Pods will pass on to their successors.
  let heldCount: Int
  /// How many permits it can use now.
  let demand: Int
  /// Whether it is a Job that will need its permits again, for Pods that do not exist yet.
  let hasFurtherPods: Bool
  /// How many permits it needs together.
  let size: Int
  /// How many of its Pods run their application.
  let runningCount: Int
  /// Whether it has its lock or permits. An application that started as the entry gave way keeps them.
  let hasTurn: Bool
  /// Whether a main container has run, or an init container has failed. A successful init container may repeat.
  let hasRun: Bool
  /// When an application last ended in one of its Pods, in Unix milliseconds.
  let ranUntil: Int?
  /// How many of its Pods cannot be created, because a ResourceQuota has no room for them.
  let overQuotaCount: Int
  /// How many permits it lends to the Pods that may have its quota. It waits until no Pod of the key has
  /// changed for a minute, because Pods that are ending free their quota by themselves.
  let lentCount: Int
  /// Whether it is a Job that can be suspended without harm, once its Pods are barred.
  let canBeSuspended: Bool
  /// When its start timeout began, in Unix milliseconds. ``StartTimers`` sets this while the timeout runs.
  var idleSince: Int?

  var uid: String { entry.reference.uid }
  var pods: [ManagedPod] { holders + waitingPods.map(\.state) }
  /// Whether it has given way before, and has not run since.
  var isRetry: Bool { runningCount == 0 && entry.times.requeuedAt ?? -1 >= ranUntil ?? 0 }
  /// Whether it is a Job that has been resumed, and has no Pod that can run.
  var lacksPod: Bool { entry.obstacle == nil && demand > 0 && pods.isEmpty }

  /// Whether no timer runs for it: all its Pods run, or it has lost its turn and keeps no grant.
  var isSteady: Bool { hasTurn ? runningCount >= demand : hasRun && holders.isEmpty }

  /// From when it gives way if others wait, in Unix milliseconds.
  var givesWayAt: Int? {
    guard let idleSince, let timeout = entry.startTimeout else { return nil }
    return idleSince + timeout * 1000
  }

  /// - Parameters:
  ///   - all: Its Pods, with those that have ended or are terminating.
  ///   - room: How many permits are left beside the holders that never end.
  init(
    _ entry: QueueEntry, pods all: [ManagedPod], room: Int, hasGivenWay: Bool,
    isOverQuota: Bool, _ record: KeyRecord,
    _ view: KeyView
  ) {
    func holds(_ pod: ManagedPod) -> Bool { record.role(of: pod) == .holder }
    func rank(_ pod: Pod) -> (Int, Int) {
      let progress = [!pod.entry.isWaiting, pod.state.node != nil, pod.state.isSidecarRunning]
      return (progress.count { !$0 }, pod.entry.queuedAt)
    }
    self.entry = entry
    // A Pod that is deleted stops its containers, whether or not its application has run.
    let kept = all.filter { !$0.isBeingDeleted }
    let live = kept.filter { $0.application < .failed && !$0.hasFinished && $0.need != .over }
    holders = live.filter(holds)
    lingeringPod = kept.first(where: \.hasFinished)
    waitingPods = live.filter { !holds($0) }
      .compactMap { pod in view.queue?.entries[pod.reference.uid].map { ($0, pod) } }
      .sorted { rank($0) < rank($1) }
    runningCount = all.count { holds($0) && $0.mayRunApplication }
    hasTurn = !hasGivenWay || runningCount > 0
    ranUntil = kept.compactMap(\.runs.endedAt).max()
    let haveRun =
      all.filter { holds($0) && $0.mayRunApplication } + kept.filter { $0.runs.endedAt != nil }
    hasRun = entry.job?.hasRun == true || haveRun.contains { !$0.runs.isInitializing }
    var wanted = live.count
    var left = live.count
    if let job = entry.job {
      let succeeded = kept.count {
        $0.application == .succeeded || ($0.hasFinished && $0.application != .failed)
      }
      // These need the key no longer, but count against the Job's parallelism.
      let started = kept.count { $0.need == .over && $0.application < .failed }
      left = job.remainingCount(succeededCount: succeeded + started)
      // The Job controller counts no failure while an unguarded container runs on.
      if kept.count(where: { $0.hasFinished && $0.application == .failed }) > job.retriesLeft {
        left = 0
      }
      wanted = min(max(left, live.count), max(job.parallelism - started, 0), entry.length)
    }
    demand = entry.obstacle == .earlierQueue ? 0 : wanted
    hasFurtherPods = left > wanted
    let lacking = demand - holders.count - waitingPods.count { !$0.entry.isWaiting }
    heldCount = holders.count + max(min(all.count(where: holds) - holders.count, lacking), 0)
    overQuotaCount = isOverQuota ? max(demand - max(live.count, heldCount), 0) : 0
    let isSettled = view.podsChangedAt.map { view.now - $0 > Self.longestJobBackoff } ?? true
    lentCount = isSettled && record.usedCount < entry.length ? overQuotaCount : 0
    // No permit stays free for an entry that has given way, so it starts with the free ones.
    size = min(demand, entry.size <= room && entry.times.requeuedAt == nil ? entry.size : 1)

    let known = holders + waitingPods.map(\.state)
    let knowsAllPods =
      view.hasAllPods && max(live.count, entry.job?.activeCount ?? 0) <= known.count
    let canBarPods = known.allSatisfy(\.isWithdrawable) && !known.contains(where: view.isStranded)
    let isResumed = entry.job?.isAcknowledged == true && entry.size > 0
    // A Pod that the watch has not shown yet is harmless only behind its gate.
    let coversNewPods =
      entry.job.map { $0.hasGatedPods || $0.isSuspended || known.count >= $0.parallelism } == true
    canBeSuspended = isResumed && holders.isEmpty && knowsAllPods && canBarPods && coversNewPods
  }
}
