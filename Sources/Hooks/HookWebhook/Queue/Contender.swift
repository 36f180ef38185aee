import HookStatus
import Kubernetes
import PodContract

/// An entry that has been admitted, and its Pods: a Job, or a Pod whose Job is not in the queue.
struct Contender {
  /// How far its furthest Pod has come.
  enum Stage: Comparable {
    /// The Job controller has not acted on `suspend` yet.
    case unacknowledged
    /// The other hook keeps it suspended.
    case otherQueue
    case noPod
    /// This hook has not removed the Pod's gate yet.
    case gated
    case noNode
    case noSidecar
    case noGrant
    case failing
    case running
  }

  typealias Pod = (entry: QueueEntry, state: ManagedPod)

  let entry: QueueEntry
  let stage: Stage
  /// The Pods that can still run, and that hold nothing. Those with nodes come first.
  let waitingPods: [Pod]
  /// How many permits it has, with those that its ending Pods will pass on to their successors.
  let heldCount: Int
  /// How many permits it can use now.
  let demand: Int
  /// How many of those it needs together.
  let size: Int
  /// Whether its application has started, or may have.
  let hasRun: Bool
  /// The Pods that can still run, and that hold the lock or a permit.
  private let holders: [ManagedPod]
  /// Whether it may have a Pod that is in neither list, such as one that its owner has taken out of the queue.
  private let hasOtherPods: Bool

  var uid: String { entry.reference.uid }
  var pods: [ManagedPod] { holders + waitingPods.map(\.state) }
  var isInOtherQueue: Bool {
    entry.kind == .job && !entry.isWaiting && entry.obstacle == .laterQueue
  }
  var isWithdrawn: Bool { pods.contains { $0.condition == .withdrawn } }

  /// Whether it is a Job that can be suspended without harm, once its Pods are barred.
  var canBeSuspended: Bool {
    guard let job = entry.job, !entry.isWaiting, job.isAcknowledged, !hasRun, heldCount == 0
    else { return false }
    // A Pod that the watch has not shown yet is harmless only behind its gate.
    return !hasOtherPods && (job.hasGatedPods || waitingPods.count >= job.parallelism)
      && pods.allSatisfy { $0.isWithdrawable && $0.condition != .deferred }
  }

  /// - Parameters:
  ///   - all: Its Pods, with those that have ended or are terminating.
  ///   - room: How many permits are left beside the holders that never end.
  ///   - admitted: The UIDs of the entries that have been admitted, although the cache shows them waiting.
  init(
    _ entry: QueueEntry, pods all: [ManagedPod], room: Int, admitted: Set<String>,
    _ record: KeyRecord, _ view: KeyView
  ) {
    func holds(_ pod: ManagedPod) -> Bool { record.role(of: pod) == .holder }
    func stage(of pod: Pod) -> Stage {
      let isGated = pod.entry.isWaiting && !admitted.contains(pod.state.reference.uid)
      if isGated, pod.entry.obstacle != .earlierQueue { return .gated }
      if pod.state.node == nil { return .noNode }
      if pod.state.isFailing { return .failing }
      return pod.state.isSidecarRunning ? .noGrant : .noSidecar
    }
    self.entry = entry
    // A Pod that is deleted stops its containers, whether or not its application has run.
    let kept = all.filter { !$0.isBeingDeleted }
    let live = kept.filter { $0.application < .failed }
    holders = live.filter(holds)
    waitingPods = live.filter { !holds($0) }
      .compactMap { pod in view.queue?.entries[pod.reference.uid].map { ($0, pod) } }
      .sorted { (stage(of: $1), $0.entry.queuedAt) < (stage(of: $0), $1.entry.queuedAt) }
    hasOtherPods =
      !view.hasAllPods
      || max(live.count, entry.job?.activeCount ?? 0) > holders.count + waitingPods.count
    hasRun =
      entry.job.map { $0.isStarted || $0.hasEndedPods } == true
      || kept.contains { $0.application >= (holds($0) ? .created : .hasRun) }
    if all.contains(where: { holds($0) && !$0.isFailing && $0.application < .failed }) {
      self.stage = .running
    } else if !holders.isEmpty {
      self.stage = .failing
    } else if let pod = waitingPods.first, entry.job?.isSuspended != true {
      self.stage = stage(of: pod)
    } else if entry.job?.isAcknowledged != true || entry.isWaiting {
      self.stage = .unacknowledged
    } else {
      self.stage = entry.obstacle == .laterQueue ? .otherQueue : .noPod
    }
    if let job = entry.job {
      // The Job's status counts a Pod about a second later.
      let finished = max(job.finishedCount, kept.count { $0.application == .succeeded })
      let left = job.completions.map { $0 - finished } ?? (finished > 0 ? 0 : job.parallelism)
      let wanted = min(max(left, live.count), job.parallelism, entry.length)
      demand = entry.obstacle == .earlierQueue ? 0 : wanted
    } else {
      demand = hasRun && holders.isEmpty ? 0 : live.count
    }
    let lacking = demand - holders.count - waitingPods.count { stage(of: $0) > .gated }
    heldCount = holders.count + max(min(all.count(where: holds) - holders.count, lacking), 0)
    size = min(demand, entry.size <= room ? entry.size : 1)
  }

  /// Whether the next step is up to a scheduler or a kubelet that exists. Their silence says nothing
  /// about the entry: after an outage of the API server, their watches can take two minutes to resume.
  func awaitsKubernetes(_ view: KeyView) -> Bool {
    guard let pod = pods.first else { return false }
    guard let node = pod.node else { return stage == .noNode && pod.awaitsScheduler }
    guard stage == .noSidecar, !view.isStranded(pod) else { return false }
    // The Nodes may not have been listed yet.
    return view.readyNodes.contains(node) || pod.hasStatus
  }

  /// Says why it has not come further.
  var complaint: String {
    switch stage {
    case .unacknowledged: "The Job controller has not reacted."
    case .otherQueue: "It waits in the other hook's queue."
    case .noPod:
      entry.job?.hasEndedPods == true
        ? "Its last Pod has ended, and the next does not exist yet." : "It has no Pod."
    case .noNode where pods.first?.awaitsScheduler == true: "The scheduler has not reacted."
    case .gated, .noNode: "Its Pod has no node, or has another scheduling gate."
    case .noSidecar:
      pods.first?.hasStatus == true
        ? "Its Pod has not started on its node." : "Its Pod's node does not respond."
    case .noGrant, .running: "Its Pod's sidecar has not acquired."
    case .failing: "Its application cannot run."
    }
  }

  /// Returns what Kubernetes has last said about the present stage.
  func warning(_ view: KeyView) throws(KeyView.Query) -> String? {
    guard let pod = pods.first, stage > .noPod else {
      return try view.warning(about: entry.reference, filter: "reason=FailedCreate")
    }
    return try view.warning(about: pod)
  }
}
