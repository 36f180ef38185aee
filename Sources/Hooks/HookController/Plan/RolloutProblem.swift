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
    /// The Pod of this older revision.
    case fallback(revision: Int)
  }

  /// What has made a revision fail.
  enum Failure: Sendable, Hashable {
    case crash(pod: String, container: String)
    case lacksOtherKey
    case cannotStart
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
  /// The successor has the key.
  case successorNotReady(pod: String, crashedContainer: String?)
  /// - Parameter warning: The message of Kubernetes' Event.
  case cannotStart(Starter, warning: String)
  case revisionFailed(Int, Failure, deployment: String, fallback: Int)
}
