import Coordination
import HookFacts
import Kubernetes

/// Releases the lock or permit of a Pod that has provably stopped, or that can never start.
///
/// Sidecars normally release on their own. This covers those that were killed or never started. A
/// forced deletion, a lost node or Pod garbage collection proves nothing, so those grants expire.
struct ReleaseRule: KeyRule {
  private struct PendingPod {
    let pod: ManagedPod
    let since: Duration
    /// False while the Pod may have left the watch only because it has lost its label.
    var isProven: Bool
  }

  /// How long to collect Pods that stop at about the same time.
  private static let batchDelay = Duration.milliseconds(250)
  private static let retryInterval = Duration.seconds(1)
  /// How long to retry before leaving a grant to expire.
  private static let retryTimeout = Duration.seconds(600)

  /// The stage in which each ended Pod was last seen, by UID.
  private var endedStages: [String: ManagedPod.Stage] = [:]
  /// The Pods that may still hold something, by UID.
  private var pending: [String: PendingPod] = [:]
  private var dueAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    collect(view)
    var decision = Decision()
    guard !pending.isEmpty, decision.hasReached(dueAt, now: view.now) else { return decision }
    if let record = try view.record(allowsCached: false) {
      for (uid, item) in pending {
        let pod = item.pod
        guard let grant = Self.abandonedGrant(of: pod, in: record) else {
          pending[uid] = nil
          continue
        }
        decision.actions.append(
          item.isProven
            ? .release(grant, of: pod.reference, .ended(pod.stage))
            : .lookUp(.isGone(pod.reference)))
      }
    }
    dueAt = view.now + Self.retryInterval
    if !pending.isEmpty { decision.decideAgain(at: dueAt) }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .release(_, let pod, _) = action { pending[pod.uid] = nil }
  }

  private mutating func collect(_ view: KeyView) {
    pending = pending.filter { view.now - $1.since < Self.retryTimeout }
    if pending.isEmpty { dueAt = view.now + Self.batchDelay }
    let ended = view.pods.filter(\.hasEnded)
    for pod in ended + view.deletedPods.filter({ $0.hasEnded || $0.stage == .unscheduled })
    where endedStages[pod.reference.uid] != pod.stage {
      pending[pod.reference.uid] = PendingPod(pod: pod, since: view.now, isProven: pod.hasEnded)
    }
    for case (.isGone(let pod), let answer) in view.answers
    where pending[pod.uid]?.isProven == false {
      if answer == .no { pending[pod.uid] = nil }
      guard answer == .yes else { continue }
      pending[pod.uid]?.isProven = true
      dueAt = view.now
    }
    endedStages = Dictionary(ended.map { ($0.reference.uid, $0.stage) }) { $1 }
  }

  private static func abandonedGrant(of pod: ManagedPod, in record: KeyRecord) -> KeyRecord.Grant? {
    // If the grant has the Pod's UID, the sidecar has run. A stage that says otherwise is outdated.
    let bound = pod.stage == .stopped ? record.grant(boundTo: pod.reference.uid) : nil
    return bound ?? record.claim(of: pod)
  }
}
