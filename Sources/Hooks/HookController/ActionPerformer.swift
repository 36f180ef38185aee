import Coordination
import Core
import CoreMetrics
import HookFacts
import HookStatus
import Kubernetes
import Logging
import PodContract

/// Passes each action to the ``PlanWriter``, the store, a worker or a report, and logs its outcome.
struct ActionPerformer: Sendable {
  private struct TooManyEvents: Error {}

  /// How long the controller waits for the store. A slow etcd needs a few seconds.
  private static let storeTimeout = Duration.seconds(5)

  let writer: PlanWriter
  let disks: DiskWriter
  let store: any KeyStore
  let cache: ClusterCache
  let collector: any ClaimCollector
  let waker: WorkloadWaker
  let events: PodEventReporter
  /// Publishes the Events of the queue, so that a long one delays no other.
  let queueEvents: PodEventRecorder
  let statuses: StatusPublisher
  let metrics: ControllerMetrics
  let time: any TimeSource
  let logger: Logger

  /// When a request to the store that begins now must end.
  var deadline: Duration { time.now + Self.storeTimeout }

  /// Performs actions in order, and passes each outcome to `didPerform`. It logs a failure. It stops when
  /// the leader changes or a prerequisite fails, and leaves out a server that does not respond.
  func perform(
    _ actions: [KeyAction], for view: inout KeyView,
    didPerform: (KeyAction, (any Error)?) -> Void = { _, _ in }
  ) async {
    var isStoreDown = false
    for action in actions {
      guard cache.leaderSince == view.leaderSince else { break }
      if action.server == .store, isStoreDown { continue }
      if action.server == .apiServer, view.isAPIServerDown { continue }
      do {
        try await perform(action, view.key)
        didPerform(action, nil)
      } catch {
        if Task.isCancelled || error is TooManyEvents { break }
        didPerform(action, error)
        report(error, of: action, view.key)
        if error is StoreError { isStoreDown = true }
        if (error as? KubernetesError)?.kind == .unreachable { view.isAPIServerDown = true }
        if action.isPrerequisite { break }
      }
    }
  }

  private func perform(_ action: KeyAction, _ key: NamespacedKey) async throws {
    switch action {
    case .release(let grant, let pod, let cause): try await release(grant, of: pod, cause, key)
    case .collectClaims: collector.add(key)
    case .post(let notice): try await writer.post(notice, deadline: deadline)
    case .revokeCredentials(let pod):
      try await store.revokeCredentials(key, podUID: pod.uid, deadline: deadline)
    case .setHolderLabel(let pod, let isHolder):
      try await writer.setHolderLabel(of: pod, isHolder: isHolder)
      if isHolder { logger.info("labeled the holder", metadata: Self.metadata(key, pod)) }
    case .direct(let pod, let directive):
      try await writer.write(directive, to: pod)
      if case .delete(let reason) = directive { didDelete(pod, because: reason, key) }
    case .remind(let pod): try await writer.remind(pod, at: time.unixMilliseconds)
    case .markAvailable(let replicaSet, let revision):
      try await writer.markAvailable(replicaSet, revision: revision)
    case .removeDiskGate(let pod, let nodes):
      try await writer.removeDiskGate(of: pod, excluding: nodes)
    case .fenceDisks(let pod, let node): try await disks.fenceDisks(of: pod, on: node)
    case .releaseDisks(let names, let node):
      guard try await disks.release(names, from: node) else { return }
      logger.notice(
        "released disks from an unreachable node",
        metadata: ["key": "\(key)", "node": "\(node)", "disks": "\(names.sorted())"])
    case .wake(let workload): waker.add(workload)
    case .lookUp(let lookup): cache.begin(lookup, for: key)
    case .join(let waiter, let holder):
      try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
    case .leave(let waiter):
      try await store.leaveWaitQueue(key, waiter, deadline: deadline)
    case .setLength(let length): try await store.setLength(length, of: key, deadline: deadline)
    case .setState(let entry, let state, let times):
      try await writer.setState(state, times, of: entry)
      guard let change = state?.rawValue ?? (times.isRequeued ? "requeued" : nil) else { return }
      let name = entry.holder.displayName
      logger.info(
        "changed an entry of the queue",
        metadata: ["key": "\(key)", "name": "\(name)", "state": "\(change)"])
    case .dequeue(let job): try await writer.dequeue(job)
    case .clearStartTime(let job): try await writer.clearStartTime(of: job)
    case .report(let pod, let kind): events.report(kind, pod, key: key)
    case .publish(let event): try publish(event)
    case .reportStart(let entry, let failure):
      let wording = Wording(key: key, namespace: entry.reference.namespace)
      try publish(wording.event(about: entry, failure))
    case .reportRollout(let deployment, let problem):
      let wording = Wording(key: key, namespace: deployment.reference.namespace)
      try publish(wording.event(about: deployment, problem))
    case .export(let name, let values): metrics.keys.replace(name, of: key, with: values)
    case .setStatus(let reports): statuses.set(reports, of: key)
    }
  }

  private func publish(_ event: PodEvent) throws {
    if !queueEvents.report(event) { throw TooManyEvents() }
  }

  private func release(
    _ grant: KeyRecord.Grant, of pod: ObjectReference, _ cause: KeyAction.ReleaseCause,
    _ key: NamespacedKey
  ) async throws {
    let uid = grant.holder?.podUID
    guard try await store.release(key, token: grant.token, podUID: uid, deadline: deadline) else {
      return
    }
    guard case .ended(let stage) = cause else {
      metrics.released(.unbound)
      return events.report(.gaveWay, pod, key: key)
    }
    metrics.released(.init(stage))
    logger.notice("released the lock or permit of a stopped Pod", metadata: Self.metadata(key, pod))
    events.report(.released, pod, key: key)
  }

  private func didDelete(
    _ pod: ObjectReference, because reason: PodDirective.DeletionReason, _ key: NamespacedKey
  ) {
    switch reason {
    case .deadNode, .deadNodeForced:
      metrics.evicted.increment()
      logger.notice("evicted a Pod from an unreachable node", metadata: Self.metadata(key, pod))
      events.report(.evicted, pod, key: key)
    case .outdated, .handover, .adoption, .misplaced, .freshStart, .trialEnded:
      logger.notice(
        "deleted a Pod", metadata: Self.metadata(key, pod).merging(["cause": "\(reason)"]) { $1 })
    case .stuckTerminating, .outdatedInJob: break
    }
  }

  private func report(_ error: any Error, of action: KeyAction, _ key: NamespacedKey) {
    switch action {
    // `StoreMonitor` reports an outage, and the cache will show an entry's newer version.
    case .join, .leave, .setLength: return
    case .setState, .clearStartTime, .dequeue, .direct(_, .schedule), .removeDiskGate,
      .fenceDisks, .releaseDisks:
      if (error as? KubernetesError)?.kind == .conflict { return }
    case .setHolderLabel, .direct(_, .run), .direct(_, .yield): metrics.labelFailures.increment()
    default: break
    }
    let (message, name): (Logger.Message, String) =
      switch action {
      case .release(_, let pod, _):
        ("could not release the lock or permit of a stopped Pod", pod.name)
      case .revokeCredentials(let pod): ("could not revoke the tokens of a deleted Pod", pod.name)
      case .setHolderLabel(let pod, _): ("could not update the holder label", pod.name)
      case .remind(let pod): ("could not annotate a Pod", pod.name)
      case .markAvailable(let replicaSet, _): ("could not label a ReplicaSet", replicaSet.name)
      case .removeDiskGate(let pod, _): ("could not remove a scheduling gate", pod.name)
      case .fenceDisks(_, let node): ("could not fence disks on an unreachable node", node)
      case .releaseDisks(_, let node): ("could not release disks from an unreachable node", node)
      case .direct(let pod, let directive): (Self.failure(of: directive), pod.name)
      case .setState(let entry, _, _), .clearStartTime(let entry), .dequeue(let entry):
        ("could not change an entry of the queue", entry.holder.displayName)
      default: ("could not post a notice", "")
      }
    logger.warning(message, metadata: ["key": "\(key)", "name": "\(name)", "reason": "\(error)"])
  }

  private static func failure(of directive: PodDirective) -> Logger.Message {
    switch directive {
    case .schedule: "could not remove a scheduling gate"
    case .run, .yield: "could not update the condition label"
    case .delete(.deadNode), .delete(.deadNodeForced), .delete(.stuckTerminating):
      "could not evict a Pod from an unreachable node"
    case .delete: "could not end a Pod"
    }
  }

  private static func metadata(_ key: NamespacedKey, _ pod: ObjectReference) -> Logger.Metadata {
    ["key": "\(key)", "pod": "\(pod.name)"]
  }
}
