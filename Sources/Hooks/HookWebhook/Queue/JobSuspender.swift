import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Suspends a Job again without interrupting its application. Each step needs a new view:
///
/// 1. It labels the Pods `withdrawn`. A Pod that has no node yet starts with that label in place.
/// 2. It posts the notice `stranded` for the others, because their kubelets show a label late.
/// 3. It reads that none of those has acquired, and suspends the Job.
///
/// If a Pod was faster, the Job is labeled `started` instead, and the Pods lose their labels.
struct JobSuspender {
  /// When each Pod's notice was last posted, at the earliest, by UID.
  private var postedAt: [String: Duration] = [:]
  private var renewedAt = Duration.zero

  /// Returns the next step for one contender.
  ///
  /// - Parameter hasJustRun: Whether one of its Pods has held the key. Its status may not show that yet.
  func actions(
    for contender: Contender, isOvertaken: Bool, hasJustRun: Bool, _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    let (entry, pods) = (contender.entry, contender.pods)
    guard let job = entry.job, !job.isStarted else {
      // The label has changed the Job's version, so no earlier suspension can take effect.
      return pods.filter { $0.condition == .withdrawn }.map { .setCondition($0.reference, nil) }
    }
    if contender.hasRun { return job.isSuspended ? [] : [.setState(entry, .started)] }
    guard isOvertaken || contender.isWithdrawn, contender.canBeSuspended, !hasJustRun,
      !pods.contains(where: view.isStranded)
    else { return [] }
    let unlabeled = pods.filter { $0.condition != .withdrawn }
    guard unlabeled.isEmpty else {
      return unlabeled.map { .setCondition($0.reference, .withdrawn) }
    }
    for uid in pods.filter({ $0.node != nil }).map(\.reference.uid) {
      // After a dry run, `view.now` can be seconds old.
      guard view.answers.reachability.isEmpty, let postedAt = postedAt[uid],
        view.now - postedAt < Notice.lifetime / 2,
        let record = try view.record(allowsCached: false), record.grant(boundTo: uid) == nil
      else { return [] }
    }
    return [.setState(entry, .waiting)]
  }

  /// Posts the notices until the Job controller has deleted the Pods.
  mutating func renewNotices(_ view: KeyView) -> [KeyAction] {
    renewedAt = view.now
    let barred = view.pods.filter { $0.condition == .withdrawn && $0.node != nil }
      .map(\.reference.uid).filter { view.queue?.entries[$0] != nil }
    postedAt = postedAt.filter { view.queue?.entries[$0.key] != nil }
    return barred.filter { postedAt[$0].map { view.now - $0 >= Notice.interval } ?? true }
      .map { .post(Notice(.stranded, key: view.key, podUID: $0)) }
  }

  mutating func didPost(_ notice: Notice) { postedAt[notice.podUID] = renewedAt }
}
