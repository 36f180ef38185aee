import Coordination
import HookFacts
import Kubernetes

/// Why a Deployment's rollout or adoption does not go on.
enum RolloutProblem: Sendable, Hashable {
  /// The Pod that cannot start.
  enum Starter: Sendable, Hashable {
    case successor
    /// A successor that needs this node, because its `ReadWriteOnce` volume is there.
    case successorOnNode(String)
  }

  /// What has made a revision fail.
  enum Failure: Sendable, Hashable {
    /// The Pod is nil once it is gone.
    case crash(pod: String?, container: String)
    case lacksOtherKey
    /// - Parameter warning: The message of Kubernetes' Event, if that is known.
    case cannotStart(warning: String?)
  }

  /// A revision number, and what has made that revision fail.
  struct FailedRevision: Sendable, Hashable {
    let number: Int
    var cause: Failure
  }

  case tooManyReplicas(Int, capacity: Int)
  /// A Pod without a Deployment or StatefulSet fills the key. The name is nil for another namespace's.
  case keyHeld(byPod: String?)
  /// Another workload fills the key. It is nil for another namespace's.
  case keyTaken(by: WorkloadReference?)
  case noRoom(beside: UnguardedHolders)
  /// A further update waits for the last one's handover, so that this revision can still run again.
  case updateWaits(forRevision: Int)
  case standbyNotReady(pod: String)
  case successorWaits(behind: [Holder])
  /// Another workload's Pod is ahead of the successor in the wait queue.
  case rivalWaits
  /// The successor's sidecar has not asked for the key.
  case successorCutOff(pod: String)
  /// The successor has the key.
  case successorNotReady(pod: String, crashedContainer: String?)
  /// - Parameter warning: The message of Kubernetes' Event.
  case cannotStart(Starter, warning: String)
  case revisionFailed(FailedRevision, deployment: String, fallback: Int)
  /// - Parameter shared: The ConfigMaps and Secrets that both use. Nil if they could not be read.
  case bothFail(FailedRevision, fallback: FailedRevision, shared: [String]?)
}
