import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Tells sidecars through the store what their kubelets cannot: that the node is not ready, or that
/// the Pod is past its deletion deadline.
///
/// It frees nothing. Deadlines run from when this replica saw the deletion, so they can come late but
/// never early.
struct NoticeRule: KeyRule {
  /// A Pod that the watch does not have, but that may still run.
  private struct MissingPod {
    let reference: ObjectReference
    /// Nil if only the store knows the Pod.
    var node: String?
    /// A forced deletion says not to wait for the grace period.
    let overdueAt: Duration
    /// Whether the API server has confirmed that the Pod does not exist.
    var isGone = false
  }

  /// What a working kubelet may need beyond the grace period.
  private static let margin = Duration.seconds(5)
  /// How often Pods that the store does not know are looked for.
  private static let absentInterval = Duration.seconds(10)
  /// A sidecar that has given way can return after a pause of up to five minutes.
  private static let missingLifetime = Duration.seconds(360)
  /// Each costs a request to the API server, and a tenant can write to Redis.
  private static let maximumUnseenPods = 16

  /// When each terminating Pod was first seen as such, by UID.
  private var deletedAt: [String: Duration] = [:]
  private var missing: [String: MissingPod] = [:]
  /// Whether each Pod of the last check was overdue, by UID. A change is not left to the next check.
  private var checked: [String: Bool] = [:]
  private var dueAt = Duration.zero
  private var searchAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let pods = view.pods.filter { $0.stage != .stopped }
    try track(pods, view, &decision)
    // The Pods that need attention, and whether each is overdue.
    var troubled: [String: Bool] = [:]
    for pod in pods {
      let overdueAt = deletedAt[pod.reference.uid].map { $0 + pod.gracePeriod + Self.margin }
      let isOverdue = overdueAt.map { decision.hasReached($0, now: view.now) } ?? false
      if isOverdue || view.isStranded(pod) { troubled[pod.reference.uid] = isOverdue }
    }
    for (uid, pod) in missing where decision.hasReached(pod.overdueAt, now: view.now) {
      troubled[uid] = true
    }
    let hasNews = troubled.contains { checked[$0.key] != $0.value }
    checked = troubled
    guard !troubled.isEmpty, hasNews || decision.hasReached(dueAt, now: view.now) else {
      return decision
    }
    var interval = Notice.interval
    if let record = try view.record(allowsCached: false) {
      decision.actions = notifyMissingPods(record, view) + notify(pods, record, view)
      if troubled.keys.allSatisfy({ record.role(ofUID: $0) == .absent }), decision.actions.isEmpty {
        interval = Self.absentInterval
      }
    }
    dueAt = view.now + interval
    decision.decideAgain(at: dueAt)
    return decision
  }

  private mutating func track(
    _ pods: [ManagedPod], _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) {
    for pod in view.deletedPods where pod.stage != .stopped {
      let overdueAt = (deletedAt[pod.reference.uid] ?? view.now) + Self.margin
      missing[pod.reference.uid] = MissingPod(
        reference: pod.reference, node: pod.node, overdueAt: overdueAt)
    }
    let terminating = pods.filter(\.isBeingDeleted).map(\.reference.uid)
    deletedAt = Dictionary(terminating.map { ($0, deletedAt[$0] ?? view.now) }) { $1 }
    let known = Set(view.pods.map(\.reference.uid))
    missing = missing.filter { !known.contains($0.key) }
    for case (.isGone(let pod), let answer) in view.answers where missing[pod.uid] != nil {
      if answer == .no { missing[pod.uid] = nil }
      guard answer == .yes else { continue }
      missing[pod.uid]?.isGone = true
      dueAt = view.now
    }
    // Only the store knows the Pods that were force-deleted while no leader watched.
    if let pod = view.directRenewer, !known.contains(pod.uid), missing[pod.uid] == nil {
      missing[pod.uid] = MissingPod(reference: pod, overdueAt: view.now + Self.margin)
    }
    let isMissingPods = view.workloads.contains { $0.isMissingPods(beside: view.pods) }
    let isWanted =
      isMissingPods || view.refusedUntil != nil || pods.contains { $0.stage == .starting }
    guard let issuer = view.issuer, isWanted, decision.hasReached(searchAt, now: view.now) else {
      return
    }
    let record = try view.record(allowsCached: true)
    for holder in record.map({ $0.holders + $0.waiters }) ?? [] where holder.issuer == issuer {
      guard let uid = holder.podUID, !known.contains(uid), missing[uid] == nil,
        (1...253).contains(holder.pod.utf8.count), uid.utf8.count <= 64,
        missing.count < Self.maximumUnseenPods
      else { continue }
      let reference = ObjectReference(namespace: view.key.namespace, name: holder.pod, uid: uid)
      missing[uid] = MissingPod(reference: reference, overdueAt: view.now)
    }
    searchAt = view.now + Notice.interval
    decision.decideAgain(at: searchAt)
  }

  private func notify(_ pods: [ManagedPod], _ record: KeyRecord, _ view: KeyView) -> [KeyAction] {
    var actions: [KeyAction] = []
    var awaitsReplacement = false
    for pod in pods {
      guard let isOverdue = checked[pod.reference.uid], record.role(of: pod) != .absent else {
        continue
      }
      if isOverdue {
        actions += Self.stop(pod.reference, view)
        let willBeForced = view.resource == .lock && view.eviction(of: pod) == .forced
        if pod.controller?.kind == "ReplicaSet" || willBeForced { awaitsReplacement = true }
      } else if record.role(of: pod) == .holder {
        actions.append(.post(Notice(.stranded, key: view.key, subject: pod.reference.uid)))
      }
    }
    // A controller that creates no replacement before its Pod is gone wants the key too.
    if awaitsReplacement, pods.allSatisfy(\.isBeingDeleted) {
      actions.append(.post(Notice(.refused, key: view.key)))
    }
    return actions
  }

  private mutating func notifyMissingPods(_ record: KeyRecord, _ view: KeyView) -> [KeyAction] {
    var actions: [KeyAction] = []
    let holdersAndWaiters = Set((record.holders + record.waiters).compactMap(\.podUID))
    for (uid, pod) in missing where pod.overdueAt <= view.now {
      // A Pod that has had a node may be in the part of a long wait queue that is not shown.
      let isRecent = pod.node != nil && view.now - pod.overdueAt < Self.missingLifetime
      let isInStore =
        record.role(ofUID: uid) != .absent && (isRecent || holdersAndWaiters.contains(uid))
      guard isInStore || view.directRenewer?.uid == uid else {
        let isStranded = pod.node.map(view.unreadyNodes.contains) == true
        if !isStranded || !isRecent { missing[uid] = nil }
        continue
      }
      actions += pod.isGone ? Self.stop(pod.reference, view) : [.lookUp(.isGone(pod.reference))]
    }
    return actions
  }

  private static func stop(_ pod: ObjectReference, _ view: KeyView) -> [KeyAction] {
    let notice = KeyAction.post(Notice(.overdue, key: view.key, subject: pod.uid))
    return view.directRenewer?.uid == pod.uid ? [notice, .revokeCredentials(pod)] : [notice]
  }
}
