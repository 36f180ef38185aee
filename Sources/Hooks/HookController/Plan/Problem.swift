import HookFacts

/// What is wrong with a workload, a Pod or a key. ``Wording`` turns it into sentences.
enum Problem: Sendable, Hashable {
  case rollout(RolloutProblem)
  case start(StartFailure)
  case wait(WaitReason)

  // MARK: Workloads

  /// The workload lacks a Pod, and its Events have not been read yet.
  case podAwaited
  /// - Parameter warning: The message of Kubernetes' Event, if there is one.
  case podMissing(warning: String?)
  /// The workload lacks a Pod, because this one has yet to end after its application.
  case podEnding(String)
  /// The workload has no Pod, and its controller would create none.
  case noPod

  // MARK: Pods

  /// - Parameter reason: See ``Lookup/unsafeVolume(_:)``.
  case unsafeVolume(node: String, reason: String)
  /// The disks could move, but the Pod cannot be deleted by force.
  case podKeepsDisks(node: String)
  /// - Parameter reason: See ``Lookup/Answer/immovable(_:)``.
  case immovableVolume(node: String, reason: String)
  /// - Parameter reason: The API server's.
  case diskNotFenced(node: String, reason: String)
  /// - Parameter reason: The API server's.
  case diskNotReleased(node: String, reason: String)
  /// The Pod fits nowhere but on a node that may have a revoked mount of its disk.
  case keptOffNode(String, untilReboot: Bool)
  /// The Pod fits nowhere, and is kept off a node whose list of mounts is not trusted yet.
  case nodeHasJustReturned(String)
  case nodeNotReady(String)
  /// The node is not ready, and nothing stops the application when its permit expires.
  case permitOnLostNode(String)
  case hiddenFromSidecar
  /// The application runs.
  case notReady(crashedContainer: String?)
  /// The Pod has the key, and its start waits for a container that runs.
  ///
  /// - Parameter since: When it got the key, in Unix seconds.
  case slow(GuardedApplication.SlowContainer, since: Int?)
  /// The application is down.
  ///
  /// - Parameter othersRun: Whether other guarded containers still run.
  case crashed(container: String, othersRun: Bool)
  /// A holder whose main container is down without a crash, as for a missing image.
  case onlyOthersRun
  case waitsForOtherHook
  case waitsForUnguardedHolders(UnguardedHolders)
  /// What Kubernetes has against starting the Pod, from an Event or the Pod's status.
  case cannotStart(warning: String)
  case notScheduled
  case holderNotStarted
  case holderTerminating
  case holderGone

  // MARK: Keys

  case heldByOtherNamespaces
  case noHolder
  case storeUnreadable
  case guardOff
  case podWithoutSidecar
  case failoverDelayed
}
