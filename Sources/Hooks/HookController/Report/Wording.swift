import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Turns typed reasons into the sentences of Events, and of `Lock` and `Semaphore` objects. No code reads them.
struct Wording {
  private static let recreate = "set spec.strategy to type: Recreate"

  let key: NamespacedKey
  /// The reader's namespace. The sentences name no object of another.
  let namespace: String
  /// Whether the text is for a `Lock` or a `Semaphore`, which is written again whenever the text changes.
  var isForStatus = false

  private var keyName: String { isForStatus ? key.key : "\(key)" }

  /// Names the first three of `total` Pods and Jobs.
  static func list(_ pods: [String], of total: Int) -> String {
    let shown = pods.prefix(3).map {
      $0.contains("job/") ? "Job \($0.replacing("job/", with: ""))" : "Pod \($0)"
    }
    let more = total > shown.count ? " and \(total - shown.count) more" : ""
    return shown.joined(separator: ", ") + more
  }

  /// A sentence that names a few holders, with a space before it. Empty if there are no holders.
  func describe(holders: [Holder]) -> String {
    if holders.isEmpty { return "" }
    let own = holders.filter { $0.namespace ?? key.namespace == namespace }
    if own.isEmpty { return " The key is held in other namespaces." }
    return " The key is held by \(Self.list(own.map(\.displayName), of: holders.count))."
  }

  func describe(_ problem: Problem) -> String {
    switch problem {
    case .rollout(let problem): describe(rollout: problem)
    case .start(let failure): describe(start: failure)
    case .wait(let reason): describe(wait: reason) ?? ""
    case .podAwaited: "It lacks a Pod."
    case .podMissing(let warning):
      "It lacks a Pod. \(warning.map(quote(refusal:)) ?? "No Event says why.")"
    case .podEnding(let pod):
      "The application of Pod \(pod) has ended, and the next Pod waits for that Pod's end. See its Events."
    case .noPod: "It has no Pod yet. It may be paused, or wait for another Pod."
    case .unsafeVolume(let node, let reason):
      "Its node \(node) is not ready, and \(reason). A second mount could corrupt the "
        + "data, so the Pod is left to Kubernetes, which mounts it elsewhere 6 to 12 minutes after the failure. "
        + "To protect the data, power the node off before then, and mark it as out of service."
    case .podKeepsDisks(let node):
      "Its node \(node) is not ready, and its disks stay there. The hook moves no disks of a Job, a bare "
        + "Pod, a Pod that guards only init containers, or a Pod with a long toleration. "
        + "If the node is lost, power it off and mark it as out of service."
    case .immovableVolume(let node, let reason):
      "Its node \(node) is not ready, and the hook does not move its volumes, because \(reason). "
        + "If the node is lost, power it off and mark it as out of service."
    case .diskNotFenced(let node, let reason):
      "Its node \(node) is unreachable, and its disk stays there, because the hook cannot fence it. "
        + "Remove the cause, or power the node off and mark it as out of service. "
        + "The API server says: \(reason.truncated(toBytes: 400))"
    case .diskNotReleased(let node, let reason):
      "Its disk is attached to the unreachable node \(node), and moves only when Kubernetes detaches "
        + "it, after about six minutes. The hook may not release it: \(reason.truncated(toBytes: 400))"
    case .keptOffNode(let node, untilReboot: true):
      "It fits nowhere, and is kept off node \(node), which may still have its disk mounted. That node's "
        + "kubelet has restarted, and cannot report an unmount. Reboot the node, or let the Pod use another."
    case .keptOffNode(let node, untilReboot: false):
      "It fits nowhere, and is kept off node \(node), which may still have its disk mounted. It is replaced "
        + "once that node has returned and unmounted the disk, which it does only if no Pod there uses it. "
        + "If that lasts, see the node's kubelet log, or reboot the node."
    case .nodeHasJustReturned(let node):
      "It fits nowhere, and is kept off node \(node), which was unreachable and may not have reported its "
        + "mounts yet. It is replaced once that node has been ready for 150 seconds."
    case .nodeNotReady(let node): "Its node \(node) is not ready."
    case .permitOnLostNode(let node):
      "Its node \(node) is not ready. Its application may still run there, because a permit's expiry "
        + "does not stop it. If the node is lost, power it off and mark it as out of service."
    case .hiddenFromSidecar: "Its application cannot start: see the Event SupervisorNotVisible."
    case .notReady(let container):
      "Its application runs, but is not Ready.\(Self.describe(crashOf: container))"
    case .slow(let container, let since): Self.describe(container, since: since)
    case .crashed(let container, let othersRun):
      "Its container \(container) has crashed.\(othersRun ? " Other guarded containers still run." : "")"
    case .waitsForOtherHook: "It waits for the key of the other hook."
    case .waitsForUnguardedHolders(let holders): "It waits. \(holders.explanation(for: namespace))"
    case .cannotStart(let warning): quote(warning)
    case .onlyOthersRun: "Its main container does not run. Other guarded containers still run."
    case .notScheduled: "It has no node. See its schedulingGates."
    case .holderNotStarted: "It has the key, and its application does not run."
    case .holderTerminating: "It still has the key, and is terminating."
    case .holderGone: "Its Pod is gone, but may still run until its hold on the key expires."
    case .heldByOtherNamespaces: "Pods of other namespaces have the key."
    case .noHolder: "No Pod holds the key."
    case .storeUnreadable: "The store cannot be read, so the holders are unknown."
    case .guardOff: "The guard is off, so one unguarded Pod has the key."
    case .podWithoutSidecar: "A Pod has no sidecar: see the Event NotGuarded."
    case .failoverDelayed:
      "Failover is delayed, because the holder and its witness are both silent."
    }
  }

  // MARK: The queue

  /// Returns the Event about an entry that has its turn, and cannot start.
  func event(about entry: QueueEntry, _ failure: StartFailure) -> PodEvent {
    PodEvent(
      entry.reference, kind: entry.kind, reason: "CannotStart", action: "Start",
      severity: .warning, note: describe(start: failure))
  }

  /// The `reason` of the Event about an entry that waits.
  static func eventReason(for reason: WaitReason, of resource: ResourceKind) -> String {
    switch reason {
    case .behindOthers: resource == .lock ? "WaitingForLock" : "WaitingForPermit"
    case .cannotUpdate: "CannotUpdate"
    case .exceedsLimit: "ExceedsLimit"
    case .paused: "Paused"
    case .holderNeverEnds: "HolderNeverEnds"
    case .unguardedHolders: "WaitingForUnguardedPods"
    case .requeued: "Requeued"
    }
  }

  /// Returns nil for an ordinary wait.
  func describe(wait reason: WaitReason) -> String? {
    switch reason {
    case .behindOthers: nil
    case .cannotUpdate(let refusal): "The queue may not update it: \(refusal)"
    case .exceedsLimit(let size, let limit):
      "Its \(size) Pods can never run together: the limit is \(limit)."
    case .paused: "Others go first while its parallelism is 0."
    case .holderNeverEnds: "It cannot start until a Pod that never ends by itself is deleted."
    case .unguardedHolders(let holders): holders.explanation(for: namespace)
    case .requeued:
      "No application ran for as long as its start-timeout, so others go first. To restore its place, "
        + "remove its annotation \(HookIdentity.requeuedAtAnnotation)."
    }
  }

  private func describe(start failure: StartFailure) -> String {
    let outlook =
      switch failure.outlook {
      case .gaveWay: "So it gives way to the others."
      case .neverGivesWay: "It never gives way, because its start-timeout is 0."
      case .keepsTurn: "It keeps its turn for now."
      case .givesWayIfAwaited: "It gives way as soon as another waits."
      case .givesWay(let time):
        "It gives way at \(RFC3339Timestamp.text(seconds: time)) if others wait."
      }
    switch failure.cause {
    case .nodeNotReady(let pod): return "The node of Pod \(pod) is not ready. \(outlook)"
    case .cutOff(let pod): return "\(Self.describe(cutOff: pod)) \(outlook)"
    case .podDoesNotRun(let pod, let warning):
      let reason = Self.sentence(quote(warning ?? "a container has failed"))
      return "Pod \(pod) does not run: \(reason) \(outlook)"
    case .lingeringPod(let pod):
      return "The application of Pod \(pod) has ended, but the Job creates no other Pod until the "
        + "unguarded containers end too. \(outlook)"
    case .podMissing(let hasFailedPods, let warning):
      let failed = hasFailedPods ? "A Pod has failed, and has no successor yet. " : ""
      let refused = warning.map { Self.sentence(quote(refusal: $0)) + " " } ?? ""
      return failed + refused + outlook
    }
  }

  // MARK: Rollouts

  /// Returns the Event about a Deployment whose rollout does not go on.
  func event(about deployment: GuardedWorkload, _ problem: RolloutProblem) -> PodEvent {
    let note = describe(rollout: problem)
    let reason: String? =
      switch problem {
      case .revisionFailed: "RevisionFailed"
      case .bothFail: "FallbackFailed"
      default: nil
      }
    if let reason {
      return PodEvent(
        deployment.reference, kind: .deployment, reason: reason, action: "FallBack",
        severity: .warning, note: note)
    }
    let state =
      deployment.availableCount > 0 ? "The old Pods keep running." : "No Pod is available."
    return PodEvent(
      deployment.reference, kind: .deployment, reason: "RolloutBlocked", action: "Wait",
      severity: .warning, note: "\(state) \(note)")
  }

  private func describe(rollout problem: RolloutProblem) -> String {
    let ownKeys = "which leaves no room: give each workload its own key."
    switch problem {
    case .tooManyReplicas(let replicas, let capacity):
      return "Only \(capacity) of \(replicas) replicas could run with \(keyName): lower "
        + "replicas, or use standby: ready."
    case .keyHeld(let pod):
      let name = pod.map { "Pod \($0)" } ?? "another Pod"
      return "The key \(keyName) is held by \(name), \(ownKeys)"
    case .keyTaken(let workload):
      let name = workload.map { "\($0.kind) \($0.name)" } ?? "Another workload"
      return "\(name) has the key \(keyName), \(ownKeys)"
    case .noRoom(let holders):
      return "The key \(keyName) has no room. \(holders.explanation(for: namespace))"
    case .updateWaits(let revision):
      return "This update waits for the handover of the last one, so that revision \(revision) can "
        + "run again if that fails. It goes on by itself."
    case .standbyNotReady(let pod):
      return "The containers of the new Pod \(pod) run, but it is not Ready. If its sidecar "
        + "cannot reach the store, allow that egress."
    case .successorWaits(let holders):
      return "The new Pod waits for \(keyName).\(describe(holders: holders))"
    case .rivalWaits:
      return "Another workload waits for \(keyName) ahead of the new Pod, and would get it: stop "
        + "that workload, or \(Self.recreate)."
    case .successorCutOff(let pod): return Self.describe(cutOff: pod)
    case .successorNotReady(let pod, let container):
      return
        "The new Pod \(pod) has the key, and is not Ready.\(Self.describe(crashOf: container)) "
        + "The hook never stops a main or init container that runs, because that may be "
        + "migrating data: see its logs, and undo the release if it will not recover."
    case .cannotStart(let starter, let warning):
      return Self.describe(starter, because: Self.sentence(quote(warning)))
    case .bothFail(let current, let fallback, let shared):
      return "Revisions \(current.number) and \(fallback.number) both fail, so revision "
        + "\(current.number) gets the key and keeps restarting, apart from a try of revision "
        + "\(fallback.number) at least every five minutes. \(Self.describe(shared: shared))"
        + "\(describe(cause: current)) \(describe(cause: fallback))"
    case .revisionFailed(let revision, let deployment, let fallback):
      let (cause, logs) = describe(failure: revision.cause)
      return "Revision \(revision.number) \(cause), so the Deployment falls back to revision "
        + "\(fallback). \(logs)Correct the release, try it again with kubectl rollout restart, or go back with: "
        + "kubectl rollout undo deployment/\(deployment) --to-revision=\(fallback) -n \(namespace). "
        + "With Helm, use helm rollback, which has its own numbers."
    }
  }

  private func describe(failure: RolloutProblem.Failure) -> (cause: String, logs: String) {
    switch failure {
    case .crash(nil, _): ("crashed before it was available", "")
    case .crash(let pod?, let container):
      (
        "crashed before it was available",
        "See why with: kubectl logs --previous \(pod) -c \(container) -n \(namespace). "
      )
    case .lacksOtherKey: ("could not get the other hook's key", "")
    case .cannotStart: ("could not start", "")
    }
  }

  private func describe(cause revision: RolloutProblem.FailedRevision) -> String {
    let subject = "Revision \(revision.number)"
    return switch revision.cause {
    case .crash(nil, let container): "\(subject) has crashed in its container \(container)."
    case .crash(let pod?, let container):
      "\(subject) has crashed: kubectl logs --previous \(pod) -c \(container) -n \(namespace)."
    case .lacksOtherKey: "\(subject) cannot get the other hook's key."
    case .cannotStart(nil): "\(subject) cannot start."
    case .cannotStart(let warning?): "\(subject) cannot start: \(Self.sentence(quote(warning)))"
    }
  }

  private static func describe(shared names: [String]?) -> String {
    guard let names else { return "" }
    if names.isEmpty { return "They share no ConfigMap or Secret. " }
    return "They share \(names.joined(separator: ", ")). Undo a wrong setting there: helm rollback "
      + "does, and kubectl rollout undo does not. "
  }

  private static func describe(_ container: GuardedApplication.SlowContainer, since: Int?) -> String
  {
    let state =
      switch container {
      case .unfinished(let name): "Its init container \(name) has not finished."
      case .unready(let name): "Its container \(name) runs, but is not Ready."
      }
    guard let since else { return state }
    let advice = if case .unfinished = container { " If it hangs, delete the Pod." } else { "" }
    return
      "\(state) The Pod has had the key since \(RFC3339Timestamp.text(seconds: since)).\(advice)"
  }

  private static func describe(_ starter: RolloutProblem.Starter, because reason: String) -> String
  {
    switch starter {
    case .successor:
      "The new Pod cannot start: \(reason) Correct or undo the release. Only if the Pod cannot wait "
        + "beside the old ones, as for lack of quota or with policy: deny, \(recreate)."
    case .successorOnNode(let node):
      "The new Pod needs the node \(node), which has its ReadWriteOnce volume: \(reason) Make room "
        + "there, or \(recreate)."
    }
  }

  private static func describe(cutOff pod: String) -> String {
    "The sidecar of Pod \(pod) cannot reach the store, usually because of a NetworkPolicy. Its log "
      + "has the error."
  }

  private static func describe(crashOf container: String?) -> String {
    container.map { " Its container \($0) has crashed." } ?? ""
  }

  // MARK: Kubernetes' messages

  private static func sentence(_ text: String) -> String { text.hasSuffix(".") ? text : text + "." }

  /// Returns the message of an Event. A status leaves out what changes with each attempt, such as a generated name.
  private func quote(_ warning: String) -> String {
    guard isForStatus else { return warning }
    var message = warning
    for (first, last) in [
      ("(combined from similar events)", ": "), ("Error creating: pods \"", "\" is forbidden: "),
    ] {
      guard let start = message.firstRange(of: first),
        let end = message[start.upperBound...].firstRange(of: last)
      else { continue }
      message.removeSubrange(start.lowerBound..<end.upperBound)
    }
    return message
  }

  /// Like ``quote(_:)``, for `FailedCreate`. A status also leaves out the asides in parentheses that have a
  /// number, because any admission webhook can put an age there.
  private func quote(refusal: String) -> String {
    guard isForStatus else { return refusal }
    var rest = quote(refusal)[...]
    var kept = ""
    while let start = rest.firstRange(of: " ("),
      let end = rest[start.upperBound...].firstIndex(of: ")")
    {
      let hasNumber = rest[start.upperBound..<end].split(separator: " ").contains { Int($0) != nil }
      kept += hasNumber ? rest[..<start.lowerBound] : rest[...end]
      rest = rest[end...].dropFirst()
    }
    return kept + rest
  }
}
