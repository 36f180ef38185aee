/// Why a Job or a Pod that has its turn in the queue runs no application, and what happens next.
struct StartFailure: Sendable, Hashable {
  /// Each `warning` is the message of Kubernetes' Event, if there is one.
  enum Cause: Sendable, Hashable {
    case nodeNotReady(pod: String)
    /// The Pod's sidecar has not asked for the key.
    case cutOff(pod: String)
    /// Without a warning, a container has failed.
    case podDoesNotRun(pod: String, warning: String?)
    /// The Pod's application has ended, and its unguarded containers have not.
    case lingeringPod(String)
    case podMissing(hasFailedPods: Bool, warning: String?)
  }

  enum Outlook: Sendable, Hashable {
    case gaveWay
    case neverGivesWay
    case keepsTurn
    /// Its start timeout is over.
    case givesWayIfAwaited
    /// In Unix seconds.
    case givesWay(at: Int)
  }

  let cause: Cause
  let outlook: Outlook

  /// Whether a ResourceQuota has refused a Job's Pod. Kubernetes says so only in the message of `FailedCreate`.
  var isOverQuota: Bool {
    guard case .podMissing(_, let warning?) = cause else { return false }
    return warning.contains("exceeded quota")
  }
}
