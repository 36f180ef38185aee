import Core
import HookStatus
import Kubernetes

/// Finds out whether the API server can call this hook's webhook. While it cannot, no Job can get a Pod.
///
/// The check is a dry run that resumes a waiting Job out of turn. If the webhook is called, it undoes
/// that in ``QueueAdmission/reviewUpdate(of:to:_:)``.
struct ReachabilityCheck {
  enum Result {
    case reachable
    case unreachable
    /// The dry run has failed for another reason, or may have.
    case inconclusive
  }

  private static let interval = Duration.seconds(2)
  /// The pauses after failed checks. Each can take 10 seconds, for which the key's other rules wait.
  private static let backoff = Backoff(.seconds(1) ... .seconds(10))
  /// For how long inconclusive checks leave the last result in place.
  private static let resultLifetime = Duration.seconds(10)

  /// How many conclusive checks have failed in a row.
  private var failures = 0
  private var attempts = 0
  /// Nil after a failure, until the next view shows when the check has ended.
  private var dueAt: Duration? = .zero

  /// Whether the last check has failed.
  var hasFailed: Bool { failures > 0 }
  /// Whether the one before it has failed too.
  var isOutage: Bool { failures > 1 }

  /// Checks with one of the waiting Jobs, unless the last result is recent. They take turns, so that
  /// none can hold up the others.
  mutating func run(with waiting: [QueueEntry], _ view: KeyView) throws(KeyView.Query) {
    let due = dueAt ?? view.now + Self.backoff.baseDelay(forRetry: failures - 1)
    dueAt = due
    guard view.now >= due else { return }
    var jobs = waiting.filter { $0.job?.byteCount ?? .max <= KubernetesClient.dryRunLimit }
      .sorted { $0.queuedAt < $1.queuedAt }
    // The other hook's webhook would undo the dry run too.
    if jobs.contains(where: { $0.obstacle == nil }) { jobs.removeAll { $0.obstacle != nil } }
    attempts += 1
    switch jobs.isEmpty ? .inconclusive : try view.reachability(with: jobs[attempts % jobs.count]) {
    case .reachable:
      failures = 0
      dueAt = view.now + Self.interval
    case .unreachable:
      failures += 1
      dueAt = nil
    case .inconclusive:
      if view.now >= due + Self.resultLifetime { failures = 0 }
    }
  }
}
