import Coordination
import Core
import HookStatus
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Tells sidecars through the store what their kubelets cannot: that the node is not ready, or that
/// the Pod is past its deletion deadline.
///
/// It frees nothing. Deadlines run from when this replica saw the deletion, so they can come late but
/// never early.
final class StrandedPodMonitor: Sendable {
  /// What the monitor does in Kubernetes.
  struct Effects: Sendable {
    /// Confirms that a Pod was deleted. It also leaves the watch when it only loses its label.
    var isGone: @Sendable (PodReference) async throws -> Bool
    /// Called when a Pod's deletion begins, and again when the Pod is gone.
    var didDelete: @Sendable (ManagedPod) -> Void
    /// Removes a terminating Pod from its ReplicaSet.
    var orphan: @Sendable (ManagedPod) async throws -> Void
  }

  private struct Entry {
    var pod: ManagedPod
    var deletedAt: Duration?
    /// When it left the watch.
    var missingSince: Duration?
    var checkAt = Duration.zero
  }

  /// What a working kubelet may need beyond the grace period.
  private static let deadlineMargin = Duration.seconds(5)
  /// How often a Pod that the store does not know is looked for.
  private static let absentInterval = Duration.seconds(10)
  /// A sidecar that has given way can return after a pause of up to five minutes.
  private static let missingLifetime = Duration.seconds(360)
  /// The limits of one search for unseen Pods. Each search takes a new random sample.
  private static let keysPerNamespace = 20
  private static let podsPerKey = 4
  private static let storeTimeout = Duration.seconds(2)

  private let store: HookStore
  private let effects: Effects
  private let time: any TimeSource
  private let logger: Logger
  private let unreadyNodes = Mutex<Set<String>>([])
  /// The Pods that may run, by UID.
  private let entries = Mutex<[String: Entry]>([:])

  init(_ store: HookStore, effects: Effects, time: any TimeSource, logger: Logger) {
    self.store = store
    self.effects = effects
    self.time = time
    self.logger = logger
  }

  func apply(_ change: Reflector<KubernetesNode>.Change) {
    unreadyNodes.withLock { names in
      switch change {
      case .upserted(let node) where !node.isReady: names.insert(node.name)
      case .upserted(let node), .deleted(let node): names.remove(node.name)
      case .listStarted, .listFinished: break
      }
    }
  }

  /// The UIDs of the Pods that are past their deletion deadlines.
  var overduePods: Set<String> { Set(entries.withLock { $0 }.filter { isOverdue($1) }.keys) }

  /// Posts the notices that are due.
  ///
  /// - Parameter pods: All Pods of the watch.
  func check(_ pods: [ManagedPod]) async {
    for pod in track(pods) { effects.didDelete(pod) }
    let now = time.now
    let due = entries.withLock { $0 }.values.filter {
      $0.checkAt <= now && (isStranded($0.pod) || isOverdue($0))
    }
    if due.isEmpty { return }
    let keysWithPods = Set(pods.filter { !$0.isBeingDeleted && $0.stage != .stopped }.map(\.key))
    await concurrentForEach(due) { [self] entry in
      var delay: Duration? = Notice.interval
      do {
        delay = try await notify(entry, isAlone: !keysWithPods.contains(entry.pod.key))
      } catch {
        logger.warning(
          "could not look after a Pod without a kubelet",
          metadata: ["pod": "\(entry.pod.reference.name)", "reason": "\(error)"])
      }
      let uid = entry.pod.reference.uid
      entries.withLock { if let delay { $0[uid]?.checkAt = now + delay } else { $0[uid] = nil } }
    }
  }

  /// Tells the Pods of `keys` to stop that were force-deleted before the watch showed them, as during
  /// an outage of the webhook. Only the store knows them.
  ///
  /// - Parameter issuer: Marks this installation's Pods in the store.
  func notifyUnseenPods(of issuer: String, in keys: Set<NamespacedKey>) async {
    let sample = Dictionary(grouping: keys.shuffled(), by: \.namespace).values
      .flatMap { $0.prefix(Self.keysPerNamespace) }
    await concurrentForEach(sample) { [self] key in
      // `StoreMonitor` reports an outage, and the key is checked again.
      let holders = try? await store.holdersAndWaiters(key, deadline: time.now + Self.storeTimeout)
      let unseen = (holders ?? []).compactMap { holder -> PodReference? in
        guard holder.issuer == issuer, let uid = holder.podUID, entries.withLock({ $0[uid] == nil })
        else { return nil }
        return PodReference(namespace: key.namespace, name: holder.pod, uid: uid)
      }
      for pod in unseen.shuffled().prefix(Self.podsPerKey) {
        guard (try? await effects.isGone(pod)) == true else { continue }
        try? await store.notices.post(
          Notice(.overdue, key: key, podUID: pod.uid), deadline: time.now + Self.storeTimeout)
      }
    }
  }

  /// Returns the Pods whose deletions have just begun or ended.
  private func track(_ pods: [ManagedPod]) -> [ManagedPod] {
    let now = time.now
    var deleted: [ManagedPod] = []
    entries.withLock { entries in
      var missing = Set(entries.keys)
      for pod in pods where pod.stage != .stopped {
        var entry = entries[pod.reference.uid] ?? Entry(pod: pod)
        if pod.isBeingDeleted, !entry.pod.isBeingDeleted { deleted.append(pod) }
        entry.pod = pod
        entry.missingSince = nil
        entry.deletedAt = pod.isBeingDeleted ? entry.deletedAt ?? now : nil
        entries[pod.reference.uid] = entry
        missing.remove(pod.reference.uid)
      }
      for pod in pods where pod.stage == .stopped && missing.remove(pod.reference.uid) != nil {
        entries[pod.reference.uid] = nil
        deleted.append(pod)
      }
      for uid in missing {
        guard var entry = entries[uid], entry.missingSince == nil else { continue }
        entry.missingSince = now
        entry.deletedAt = entry.deletedAt ?? now
        entry.checkAt = now
        entries[uid] = entry
        deleted.append(entry.pod)
      }
    }
    return deleted
  }

  /// Whether the Pod's node is not ready.
  func isStranded(_ pod: ManagedPod) -> Bool {
    unreadyNodes.withLock { pod.node.map($0.contains) ?? false }
  }

  private func isOverdue(_ entry: Entry) -> Bool {
    guard let deletedAt = entry.deletedAt else { return false }
    // A forced deletion says not to wait.
    let gracePeriod = entry.missingSince == nil ? entry.pod.gracePeriod : .zero
    return time.now >= deletedAt + gracePeriod + Self.deadlineMargin
  }

  /// - Parameter isAlone: Whether all Pods of its key are being deleted.
  /// - Returns: The time until the next check, or nil if the Pod can be forgotten.
  private func notify(_ entry: Entry, isAlone: Bool) async throws -> Duration? {
    let pod = entry.pod
    let isReplica = pod.controller?.kind == "ReplicaSet"
    let willBeForced = store.resource == .lock && pod.eviction == .forced
    let role = try await store.role(of: pod, deadline: time.now + Self.storeTimeout)
    if role == .absent {
      if let missingSince = entry.missingSince {
        let mayReturn = isStranded(pod) && time.now - missingSince < Self.missingLifetime
        return mayReturn ? Self.absentInterval : nil
      }
      // The eviction needs the owner.
      if pod.isBeingDeleted, isReplica, !willBeForced, isStranded(pod) {
        try await effects.orphan(pod)
      }
      return Self.absentInterval
    }
    if entry.missingSince != nil, try await !effects.isGone(pod.reference) { return nil }
    let isOverdue = isOverdue(entry)
    if isOverdue || role == .holder {
      let notice = Notice(isOverdue ? .overdue : .stranded, key: pod.key, podUID: pod.reference.uid)
      try await store.notices.post(notice, deadline: time.now + Self.storeTimeout)
    }
    // A controller that creates no replacement before this Pod is gone wants the key too.
    if isOverdue, isAlone, entry.missingSince == nil, isReplica || willBeForced {
      try await store.notices.post(
        Notice(.refused, key: pod.key), deadline: time.now + Self.storeTimeout)
    }
    return Notice.interval
  }
}
