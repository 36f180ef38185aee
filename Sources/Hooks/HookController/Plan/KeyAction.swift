import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Something that a ``KeyRule`` wants done. ``ActionPerformer`` does it.
enum KeyAction: Sendable, Equatable {
  /// Frees a lock or permit, unless it has been bound to another UID since it was read.
  case release(KeyRecord.Grant, of: ObjectReference, ReleaseCause)
  /// Begins to release the key's claims whose Pods do not exist.
  case collectClaims
  case post(Notice)
  /// Keeps a holder from renewing its lock at the API server, where it would not see its notice.
  case revokeCredentials(ObjectReference)
  case setHolderLabel(ObjectReference, isHolder: Bool)
  case direct(ObjectReference, PodDirective)
  /// Makes the kubelet show a Pod's labels to its sidecar again.
  case remind(ObjectReference)
  /// Records on a ReplicaSet that it has been available under this revision number.
  case markAvailable(ObjectReference, revision: Int)
  /// Removes the scheduling gate of a Pod with disks, and keeps it off these nodes for good.
  case removeDiskGate(ObjectReference, excluding: Set<String>)
  /// Keeps the disks of a Pod on a dead node from being attached there again while their mounts may remain.
  case fenceDisks(of: ObjectReference, on: String)
  /// Lets Kubernetes detach disks from a dead node without its kubelet's confirmation.
  case releaseDisks(Set<String>, from: String)
  /// Makes a workload's controller try soon to create its Pods.
  case wake(WorkloadReference)
  /// Begins a lookup, unless it is in progress.
  case lookUp(Lookup)
  /// Takes or renews a place in the store's wait queue.
  case join(Waiter, as: Holder)
  case leave(Waiter)
  /// Sets the number of permits, as an admission does.
  case setLength(Int)
  /// Stores the times of an entry of the queue, unless it has changed. A state also resumes, ungates,
  /// labels or suspends it.
  case setState(QueueEntry, QueueState?, QueueTimes)
  /// Removes the queue's label from a Job that Kueue manages.
  case dequeue(QueueEntry)
  /// Makes the deadline of a suspended Job start over, unless the Job has changed.
  case clearStartTime(QueueEntry)
  /// Publishes a Kubernetes Event.
  case report(ObjectReference, PodReport)
  /// Publishes an Event of the queue. This and the next two fail while too many are pending.
  case publish(PodEvent)
  /// Publishes an Event about an entry that has its turn, and cannot start.
  case reportStart(QueueEntry, StartFailure)
  /// Publishes an Event about a Deployment.
  case reportRollout(GuardedWorkload, RolloutProblem)
  /// Replaces the key's series of a gauge.
  case export(KeyGauges.Name, [KeyGauges.Series: Int])
  /// Replaces the key's `Lock` or `Semaphore` objects, by namespace.
  case setStatus([String: KeyStatus])

  enum Server { case store, apiServer }

  /// Why a lock or permit is released before it expires.
  enum ReleaseCause: Sendable, Equatable {
    /// Its Pod has ended in this stage.
    case ended(ManagedPod.Stage)
    /// Its Pod has found no node, and others wait.
    case unschedulable
  }

  /// Whether the actions after this one must wait until it has succeeded.
  var isPrerequisite: Bool {
    switch self {
    case .setHolderLabel(_, isHolder: false), .join, .setLength, .fenceDisks: true
    default: false
    }
  }

  /// The UID of the Job or the Pod that the queue changes with it.
  var entryUID: String? {
    switch self {
    case .setState(let entry, _, _), .clearStartTime(let entry), .dequeue(let entry):
      entry.reference.uid
    case .direct(let pod, _): pod.uid
    default: nil
    }
  }

  /// Where its requests go, if it sends any.
  var server: Server? {
    switch self {
    case .release, .post, .revokeCredentials, .join, .leave, .setLength: .store
    case .setHolderLabel, .direct, .remind, .markAvailable, .removeDiskGate, .fenceDisks,
      .releaseDisks, .setState, .clearStartTime, .dequeue:
      .apiServer
    case .collectClaims, .wake, .lookUp, .report, .publish, .reportStart, .reportRollout, .export,
      .setStatus:
      nil
    }
  }
}
