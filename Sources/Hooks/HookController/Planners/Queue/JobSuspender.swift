import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Bars the Pods of entries that have given way, and suspends a Job that has never run without
/// interrupting its application. Each step needs a new view:
///
/// 1. It labels the Pods `withdrawn`. A Pod that has no node yet starts with that label in place.
/// 2. It posts the notice `stranded` for the others, because their kubelets show a label late.
/// 3. It reads that none of those has acquired, and suspends the Job.
///
/// If a Pod was faster, the entry has its turn again, and the Pods lose their labels.
struct JobSuspender {
  /// How long a kubelet gets to report an application that ran just before the bar.
  private static let statusDelay = Duration.seconds(2)

  /// When each Pod's notice was last posted, at the earliest, and when it last could have held, by UID.
  private var bars: [String: (postedAt: Duration, quietSince: Duration)] = [:]
  private var decidedAt = Duration.zero

  /// Returns the next steps for all Pods and Jobs of the key.
  mutating func actions(
    for admitted: [AdmittedEntry], _ record: KeyRecord, _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    decidedAt = view.now
    bars = bars.filter { view.queue?.entries[$0.key] != nil }
    var actions: [KeyAction] = []
    let losers = Set(admitted.filter { !$0.hasTurn }.map(\.uid))
    for pod in view.pods where pod.isStaying && pod.withdrawnBy == .queue {
      let uid = pod.reference.uid
      let entry = view.queue?.entries[uid].map { view.queue?.job(of: $0) ?? $0 }
      let isBeingSuspended = entry?.kind == .job && entry?.isWaiting == true
      guard let entry, losers.contains(entry.reference.uid) || isBeingSuspended else {
        // Once the entry's version has changed, no earlier suspension can take effect.
        if pod.condition == .withdrawn, entry?.times.isRequeued != true {
          actions.append(.direct(pod.reference, .run))
        }
        bars[uid] = nil
        continue
      }
      if pod.condition == nil || pod.condition == .failing {
        actions.append(.direct(pod.reference, .yield(.turnEnded)))
      }
      let holds = record.role(of: pod) == .holder
      if holds { bars[uid]?.quietSince = view.now }
      let needsNotice = holds || entry.job?.hasRun == false && pod.condition == .withdrawn
      let isDue = bars[uid].map { view.now - $0.postedAt >= Notice.interval } ?? true
      if needsNotice, pod.node != nil, isDue {
        actions.append(.post(Notice(.stranded, key: view.key, subject: uid)))
      }
    }
    for job in admitted where !job.hasTurn && !job.hasRun && job.canBeSuspended {
      guard try isBarred(job.pods, view) else { continue }
      actions.append(.setState(job.entry, .waiting, job.entry.times))
    }
    return actions
  }

  mutating func didPost(_ notice: Notice) {
    bars[notice.subject] = (decidedAt, bars[notice.subject]?.quietSince ?? decidedAt)
  }

  private func isBarred(_ pods: [ManagedPod], _ view: KeyView) throws(KeyView.Query) -> Bool {
    guard pods.allSatisfy({ $0.condition == .withdrawn }) else { return false }
    for uid in pods.filter({ $0.node != nil }).map(\.reference.uid) {
      guard let bar = bars[uid], view.now - bar.postedAt < Notice.lifetime / 2,
        view.now - bar.quietSince >= Self.statusDelay,
        let record = try view.record(allowsCached: false), record.grant(boundTo: uid) == nil
      else { return false }
    }
    return true
  }
}
