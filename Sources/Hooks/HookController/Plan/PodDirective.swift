import Kubernetes
import PodContract

/// What a planner wants of one Pod. ``KeyPlan`` lets a Pod have one in each pass, and ``PlanWriter`` writes it.
///
/// A Pod that is held needs none: it keeps the gate or the label `deferred` that admission gave it.
/// docs/design/controller.md has the table of all directives.
enum PodDirective: Sendable, Equatable {
  /// Removes the scheduling gate of a rollout's Pod.
  case schedule(Placement)
  /// Lets the sidecar request the key.
  case run
  /// Makes the sidecar give way.
  case yield(YieldReason)
  /// Has the Pod's controller replace it.
  case delete(DeletionReason)

  enum YieldReason: Sendable {
    /// The application cannot run.
    case failing
    /// The guarded containers have ended for good.
    case finished
    /// The Pod or its Job has lost its turn in the queue.
    case turnEnded
    /// The Pod's revision has crashed, or has failed.
    case revisionFailed
    /// The Pod's revision was never available, and is no longer the current one.
    case revisionSuperseded
    /// The main container runs, and an older revision takes over if it crashes.
    case lastRun

    var condition: PodCondition {
      switch self {
      case .failing: .failing
      case .lastRun: .lastRun
      case .finished, .turnEnded, .revisionFailed, .revisionSuperseded: .withdrawn
      }
    }
  }

  enum DeletionReason: String, Sendable {
    /// The node is unreachable, and the lock has expired.
    case deadNode
    /// The same, and the Pod must go without its kubelet's confirmation.
    case deadNodeForced
    /// The Pod stays terminating on an unready node, so it leaves its ReplicaSet.
    case stuckTerminating
    /// Another Pod has had the lock since this one ran.
    case outdated
    /// The same for a Job's Pod, which fails instead.
    case outdatedInJob
    /// A Pod of a newer revision needs its key.
    case handover
    /// The adoption needs the real Pod in place of a placeholder, or the other way round.
    case adoption
    /// The Pod has not requested its key, and cannot start on its node.
    case misplaced
    /// The Pod's revision gets another try, and a new Pod has no restart delay.
    case freshStart
    /// The Pod is a hot standby that is Ready only as the holder, and its replacement can be Ready while it waits.
    case trialEnded
  }
}
