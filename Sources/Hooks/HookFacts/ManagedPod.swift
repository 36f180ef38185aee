import Core
import GrantFile
package import JSON
package import Kubernetes
package import PodContract
package import PodInjection
package import StoreAPI

/// What the controller keeps about one Pod with the sidecar. Its size is bounded, whatever the Pod's.
package struct ManagedPod: Sendable, Hashable {
  package enum Stage: Sendable, Hashable {
    /// Not bound to a node, so nothing can run.
    case unscheduled
    /// On a node, but not known to hold its lock or permit.
    case starting
    /// Known to hold its lock or permit, so the application may run.
    case started
    /// Rejected by the kubelet. It will never run, but only a claim that no sidecar has taken over
    /// proves that it never did.
    case rejected
    /// All containers have stopped permanently.
    case stopped
  }

  /// How the Pod can be replaced while its node is unreachable.
  package enum Eviction: Sendable, Hashable {
    case never
    /// Its controller replaces it once it is terminating, or for some Jobs once it has failed.
    case graceful
    /// It must be removed without its kubelet's confirmation.
    case forced
    /// It is forced if all its claims are disks that can be taken from its node.
    indirect case forcedIfMovable(otherwise: Eviction)
  }

  /// For how long the Pod needs its key.
  package enum Need: Sendable, Hashable {
    case whileItRuns
    /// Only init containers are guarded, and one of them has yet to succeed.
    case toStart
    /// They have all succeeded. It needs the key again if the kubelet runs them again.
    case over
  }

  /// A planner that can give a Pod the label `withdrawn`, and take it away.
  package enum Withdrawer: Sendable { case recovery, queue, rollout }

  /// A container run that a supervisor ended because the lock or permit was lost. The times are in
  /// RFC 3339, so text order is time order.
  package struct FencedRun: Sendable, Hashable {
    package let startedAt: String
    package let finishedAt: String
  }

  /// One loss stops all containers, so a few of them show it.
  private static let maximumFencedRuns = 8
  /// What the API server gives a Pod that sets no toleration for an unreachable node.
  private static let defaultTolerationSeconds = 300

  package let reference: ObjectReference
  package let node: String?
  package private(set) var key: NamespacedKey
  /// Whether its sidecar asks for a key of another namespace.
  private let isGuest: Bool
  /// The public ID of the token that the webhook gave to the sidecar.
  package let claimID: String
  package let stage: Stage
  package let need: Need
  /// Whether it has `standby: ready`.
  package let isStandbyReady: Bool
  /// Whether it is Ready only as the holder although it has that. See `PodPlanner.Role.standbyOnTrial`.
  package let isOnTrial: Bool
  package let hasHolderLabel: Bool
  package let isBeingDeleted: Bool
  /// See ``KubernetesPod/startedAt``.
  package let startedAt: Int
  package let isUnschedulable: Bool
  /// Whether it ends when its application succeeds, as a Job's Pod does.
  package let canComplete: Bool
  /// How long its kubelet may take to stop it after its deletion.
  package let gracePeriod: Duration
  package let controller: WorkloadReference?
  package let jobUID: String?
  package let fencedRuns: [FencedRun]
  /// Whether a kubelet has reported its containers.
  package let hasStatus: Bool
  package let isSidecarRunning: Bool
  /// Whether another hook's sidecar starts first, and so can keep this one out of the wait queue.
  package let hasPrerequisite: Bool
  /// Whether such a sidecar is not ready yet.
  package let lacksPrerequisite: Bool
  package let hasOtherSidecar: Bool
  /// Whether any other hook's sidecar is not ready.
  package let lacksOtherKey: Bool
  /// How many Pods of its key may run.
  package private(set) var capacity: Int
  /// Whether nothing but its key keeps its application from starting.
  package let isPrepared: Bool
  package let isReady: Bool
  package let activity: GuardedApplication.Activity
  package let application: GuardedApplication.Progress
  /// Whether its guarded containers have ended for good, while others run on. Init containers never have, because
  /// a reboot runs them again.
  package let hasFinished: Bool
  /// A guarded container whose log shows a crash.
  package let crashedContainer: String?
  /// See ``GuardedApplication/unrecoveredContainer``.
  package let unrecoveredContainer: String?
  package let slowContainer: GuardedApplication.SlowContainer?
  /// Nil unless it is a ReplicaSet's, and has an application.
  package let images: PinnedImages?
  package let hasAntiAffinity: Bool
  /// Why a container cannot be created, such as `ImagePullBackOff`.
  package let waitingReason: String?
  /// Whether its sidecar has found that another Pod has had the lock since this one ran.
  package let isOutdated: Bool
  /// Whether a supervisor has started nothing, because the sidecar could not see it.
  package let isHiddenFromSidecar: Bool
  package let runs: GuardedApplication.Runs
  /// Whether no container runs ahead of its sidecar, which obeys the condition `withdrawn`.
  package let isWithdrawable: Bool
  /// The value of its condition label.
  package let condition: PodCondition?
  /// Whether another hook has labelled it `withdrawn`. Its containers then wait in their supervisors, and so this
  /// hook may never see them crash.
  package let isWithdrawnByOtherHook: Bool
  /// Whether it has no application. See `AdoptionRule`.
  package let isPlaceholder: Bool
  /// Whether either hook has made it a placeholder.
  package let lacksApplication: Bool
  /// Whether a rollout keeps it from being scheduled. The Pods of the queue have the same gate.
  package let isGated: Bool
  package let hasVolumeClaim: Bool
  /// See ``KubernetesPod/hasPersistentVolume()``.
  package let hasPersistentVolume: Bool
  /// Whether it has one, and ``KubernetesPod/deletionFreesVolumes()``.
  package let deletionFreesVolumes: Bool
  /// The node to which `GateRule` has tied it.
  package let volumeNode: String?
  package let diskPlacement: DiskPlacement?
  package let eviction: Eviction
  /// Nil if the label is forged, and the Pod has no sidecar.
  package let sidecar: AdmittedSidecar?

  /// Returns `nil` if the Pod lacks the hook's label, or a key that admission would accept.
  package init?(_ pod: KubernetesPod, of identity: HookIdentity) throws(JSONError) {
    let arguments = try pod.arguments(ofContainer: identity.containerName)
    let settings = arguments.flatMap(SidecarSettings.init(containerArguments:))
    // An owner can remove the annotation, but the sidecar goes on.
    guard let key = try pod.annotation(identity.keyAnnotation) ?? settings?.key.key,
      NamespacedKey.isValid(key: key),
      let claimID = try pod.label(identity.lockIDLabel)
    else { return nil }
    reference = pod.reference
    node = pod.node
    self.key = NamespacedKey(namespace: pod.reference.namespace, key: key)
    self.claimID = claimID
    self.sidecar =
      arguments == nil ? nil : try AdmittedSidecar(pod, settings: settings, of: identity)
    isStandbyReady = try pod.annotation(identity.standbyAnnotation) == "ready"
    isOnTrial = try pod.annotation(identity.onTrialAnnotation) == "true"
    hasHolderLabel = try pod.label(identity.holderLabel) == "true"
    isBeingDeleted = pod.isBeingDeleted
    startedAt = pod.startedAt
    isUnschedulable = pod.node == nil && pod.isUnschedulable
    gracePeriod = .seconds(
      min(try pod.gracePeriodSeconds(), SidecarSettings.gracePeriodRange.upperBound))
    controller = try pod.controller()
    jobUID = try pod.jobUID()
    let sidecar = pod.containers.first { $0.name == identity.containerName }
    // The containers run even while the Pod waits, so their state says nothing.
    let isInitOnly = settings?.isInitOnly == true
    let isHolding = isStandbyReady ? hasHolderLabel : !isInitOnly && sidecar?.isReady == true
    stage =
      if pod.hasStopped {
        .stopped
      } else if pod.wasRejectedByKubelet {
        .rejected
      } else if pod.node == nil {
        .unscheduled
      } else if isHolding {
        .started
      } else {
        .starting
      }
    let directory = SupervisorDirectory(path: identity.grantDirectory)
    fencedRuns = pod.containers.compactMap(\.latestTermination).filter {
      $0.exitCode == SupervisorDirectory.fencedExitCode && directory.isFencedMessage($0.message)
    }.prefix(Self.maximumFencedRuns).map {
      FencedRun(startedAt: $0.startedAt, finishedAt: $0.finishedAt)
    }
    hasStatus = !pod.containers.isEmpty
    isSidecarRunning = sidecar?.state == .running
    hasPrerequisite = settings?.prerequisiteDirectories.isEmpty == false
    let otherSidecars = pod.containers.filter {
      HookIdentity.isSidecarName($0.name) && $0.name != identity.containerName
    }
    hasOtherSidecar = !otherSidecars.isEmpty
    lacksOtherKey = otherSidecars.contains { !$0.isReady }
    lacksPrerequisite = hasPrerequisite && lacksOtherKey
    capacity = if case .permit(let terms) = settings?.terms { terms.length } else { 1 }
    isGuest = settings?.key.namespace ?? reference.namespace != reference.namespace
    let guarded = try GuardedApplication(pod, supervisor: identity.supervisorPath)
    need = !isInitOnly ? .whileItRuns : guarded.haveAllSucceeded ? .over : .toStart
    activity = guarded.activity
    isPrepared = guarded.isPrepared
    isReady = pod.isReady
    application = guarded.progress
    hasFinished = !isInitOnly && guarded.hasFinished
    crashedContainer = guarded.crashedContainer
    unrecoveredContainer = guarded.unrecoveredContainer
    slowContainer = guarded.slowContainer
    hasAntiAffinity = try pod.hasAntiAffinity()
    waitingReason = pod.containers.first { $0.hasFailed }?.waitingReason?.truncated(toBytes: 63)
    isOutdated = sidecar?.latestTermination?.exitCode == Int(RunRecord.outdatedExitCode)
    isHiddenFromSidecar = pod.containers.compactMap(\.latestTermination).contains {
      $0.exitCode == SupervisorDirectory.hiddenExitCode
        && $0.message == SupervisorDirectory.hiddenMessage
    }
    isWithdrawable = isSidecarRunning || !pod.containers.contains { $0.state == .running }
    canComplete = !guarded.neverEnds
    condition = try pod.label(identity.conditionLabel).flatMap(PodCondition.init)
    isWithdrawnByOtherHook = try pod.hasLabel(PodCondition.withdrawn.rawValue) {
      HookIdentity.isConditionLabel($0) && $0 != identity.conditionLabel
    }
    runs = guarded.runs
    isPlaceholder = try pod.annotation(identity.placeholderAnnotation) == "true"
    isGated = try pod.label(identity.queueLabel) == nil ? pod.hasGate(identity.queueLabel) : false
    lacksApplication = try pod.hasAnnotation(where: HookIdentity.isPlaceholderAnnotation)
    let isReplica = controller?.kind == "ReplicaSet"
    images = isReplica && !lacksApplication ? try PinnedImages(of: pod, identity) : nil
    hasVolumeClaim = try !pod.claimNames().isEmpty
    hasPersistentVolume = try pod.hasPersistentVolume()
    deletionFreesVolumes = hasPersistentVolume ? try pod.deletionFreesVolumes() : false
    volumeNode = try pod.annotation(Placement.nodeAnnotation)?.truncated(toBytes: 253)
    diskPlacement = try DiskPlacement(pod, of: identity)
    eviction = try Self.eviction(of: pod, isInitOnly: isInitOnly, identity)
  }

  package var hasEnded: Bool { stage == .stopped || stage == .rejected }

  /// Whether its status shows that the application cannot run.
  package var isFailing: Bool { activity == .failed }
  /// Whether its main container, or an init container before it, is down after a failure. Others may run.
  package var isDown: Bool { activity == .failed || activity == .mainFailed }
  package var isDownAfterCrash: Bool { isDown && runs.crash != nil }
  /// Whether it has no node that fits, or a container that the kubelet cannot create.
  package var cannotStart: Bool {
    isUnschedulable || (waitingReason != nil && waitingReason != "CrashLoopBackOff")
  }
  /// Whether it has crashed, or cannot start.
  package var hasHadTry: Bool { isDown || cannotStart || runs.crash != nil }
  /// Whether it has not had a try, and no hook holds it back as a failure.
  package var isUntried: Bool { !hasHadTry && condition != .withdrawn && !isWithdrawnByOtherHook }
  /// Whether it is Ready because its application runs with the key, unlike a standby or a placeholder.
  package var isReadyHolder: Bool {
    isReady && (stage == .started || need == .over) && !lacksApplication
  }
  /// Whether a guarded container runs, apart from native sidecars. Its supervisor may still hold it back.
  package var hasRunningContainer: Bool { activity == .running || activity == .mainFailed }
  /// Whether its main container runs, and no other hook's supervisor holds that back.
  package var mayRunMainContainer: Bool { runs.isMainRunning && !lacksOtherKey }
  /// Whether its sidecar runs, and should be asking for the key.
  package var shouldRequestKey: Bool {
    stage == .starting && isSidecarRunning && !isBeingDeleted && condition != .deferred
      && condition?.forbidsStart != true && !isOutdated
      && (need == .whileItRuns || hasRunningContainer)
  }
  /// Whether a guarded process runs, provided that the Pod holds its key.
  package var mayRunApplication: Bool {
    // A barred sidecar can hold for a moment without starting anything.
    let isBarred = condition == .withdrawn && stage != .started
    return hasRunningContainer && !lacksOtherKey && !isBarred
  }
  /// Whether it is not failing, and will need its key until it is deleted.
  package var isPermanent: Bool {
    need == .whileItRuns && !canComplete && !isBeingDeleted && stage != .stopped && !isFailing
  }
  /// Whether it fills a place of its key for good, as a Deployment's Pod that has started does.
  package var isPermanentHolder: Bool { isPermanent && stage == .started }
  package var hasCrashed: Bool { crashedContainer != nil }
  /// Whether it is neither over nor terminating.
  package var isStaying: Bool { !hasEnded && !isBeingDeleted }
  /// Whether it has an application, which may start once it has the key.
  package var isLetThrough: Bool { condition != .deferred && !isPlaceholder }

  /// The one planner that decides about its label `withdrawn`.
  package var withdrawnBy: Withdrawer {
    if hasFinished { return .recovery }
    return deployment == nil ? .queue : .rollout
  }

  /// The Deployment of its ReplicaSet.
  package var deployment: WorkloadReference? {
    (controller?.workload).flatMap { $0.kind == "Deployment" ? $0 : nil }
  }

  /// The Deployment or StatefulSet that would replace it.
  package var replacingWorkload: WorkloadReference? {
    (controller?.workload).flatMap { ["Deployment", "StatefulSet"].contains($0.kind) ? $0 : nil }
  }

  /// A tenant can forge a sidecar's arguments, so a key of another namespace counts only once an
  /// administrator has shared it. The Pod then keeps it.
  ///
  /// - Parameter earlier: The Pod's previous version.
  package mutating func apply(_ limits: KeyLimits, after earlier: ManagedPod? = nil) {
    defer { capacity = limits.lengths[key] ?? capacity }
    guard isGuest else { return }
    if let shared = earlier?.key, shared.namespace != reference.namespace { key = shared }
    if key.namespace == reference.namespace { key = limits.aliases[key] ?? key }
  }

  private static func eviction(
    of pod: KubernetesPod, isInitOnly: Bool, _ identity: HookIdentity
  ) throws(JSONError) -> Eviction {
    guard let controller = try pod.controller() else { return .never }
    // A longer toleration is the owner's decision to wait for the node, until the Pod is deleted.
    let toleration = try pod.tolerationSeconds(for: KubernetesNode.unreachableTaint)
    if toleration > defaultTolerationSeconds, !pod.isBeingDeleted { return .never }
    // A StatefulSet waits until the Pod is gone.
    let isStateful = controller.kind == "StatefulSet"
    let unforced: Eviction = isStateful || pod.isBeingDeleted ? .never : .graceful
    // An expired lock says nothing about an application that runs without it.
    guard controller.replacesPods, !isInitOnly else { return unforced }
    // Kubernetes detaches the volumes of a Pod that is gone, even from a node that still writes to them.
    if try pod.hasPersistentVolume() {
      return try pod.hasOnlyNamedClaims() ? .forcedIfMovable(otherwise: unforced) : unforced
    }
    guard isStateful else { return .forced }
    // A StatefulSet promises that a Pod never runs twice. Nothing would stop these on a node that is cut off.
    let unguarded = try pod.annotation(identity.unguardedContainersAnnotation) ?? ""
    if unguarded.contains(where: { $0 != "," && !$0.isWhitespace }) { return .never }
    return try pod.writesOutsideItself() ? .never : .forced
  }
}
