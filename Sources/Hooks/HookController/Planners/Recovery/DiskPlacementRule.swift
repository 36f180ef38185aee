import HookFacts
import Kubernetes

/// Keeps the Pods of ReplicaSets and StatefulSets off the nodes where they could get a revoked mount.
///
/// Admission gates a Pod with claims while any node has ``NodeMounts``. This rule removes that gate, and excludes
/// the dangerous nodes with a required node affinity. An affinity cannot change after that. So a Pod without a node
/// is replaced if it lacks an exclusion, or if it fits nowhere and has one that is no longer needed.
struct DiskPlacementRule: KeyRule {
  /// After this time, a gated Pod whose claims cannot be read is kept off all nodes that have ``NodeMounts``.
  private static let lookupTimeout = Duration.seconds(15)
  /// A template that makes each Pod look misplaced must not cause a stream of deletions.
  private static let deletionInterval = Duration.seconds(2)

  /// The Pods that fit nowhere, because they are kept off a node that may have their disk mounted.
  private(set) var waiting: [ObjectReference: Problem] = [:]
  private var lookups = DiskLookups()
  private var nextDeletionAt = Duration.zero

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let unbound = view.pods.filter { $0.isStaying && $0.diskPlacement != nil }
    guard let nodes = view.nodeMounts else {
      if !unbound.isEmpty { decision.decideAgain(at: view.now + .seconds(1)) }
      return decision
    }
    let concerned = unbound.filter { pod in
      guard let placement = pod.diskPlacement else { return false }
      let mayBeStuck = pod.isUnschedulable && placement.excludesMore(than: [])
      let mayBeExposed = nodes.contains { !$1.disks.isEmpty && !placement.excludes($0) }
      return placement.isGated || mayBeStuck || mayBeExposed
    }
    waiting = waiting.filter { pod, _ in concerned.contains { $0.reference == pod } }
    let (results, due, dueAt) = lookups.advance(concerned, on: nodes, view)
    decision.actions = results.compactMap { action(for: $0, nodes, view) } + due.map { .lookUp($0) }
    decision.decideAgain(at: dueAt)
    return decision
  }

  private mutating func action(
    for result: DiskLookups.Result, _ nodes: [String: NodeMounts], _ view: KeyView
  ) -> KeyAction? {
    let pod = result.pod
    guard let placement = pod.diskPlacement else { return nil }
    guard let usage = result.usage else {
      let isOverdue = placement.isGated && result.age >= Self.lookupTimeout
      return isOverdue ? .removeDiskGate(pod.reference, excluding: Set(nodes.keys)) : nil
    }
    var nodes = nodes
    // Another replica has seen the unmount that this one has missed, and let the workload return.
    for holder in view.pods
    where holder.isReadyHolder && holder.replacingWorkload == pod.replacingWorkload {
      if let node = holder.node, !view.isStranded(holder) { nodes[node]?.revoked = [] }
    }
    let dangerous = nodes.filter { $1.endangers(usage.disks, shared: usage.shared[$0] ?? []) }
    if placement.isGated { return .removeDiskGate(pod.reference, excluding: Set(dangerous.keys)) }
    // A node that fails later matters only if it has one of the disks.
    let holders = dangerous.filter { !$1.disks.isDisjoint(with: usage.disks) }
    let named = pod.isUnschedulable ? holders.min { $0.key < $1.key } : nil
    waiting[pod.reference] = named.map { node, mounts in
      let isUnreported = !usage.disks.isDisjoint(
        with: mounts.unreported.intersection(mounts.revoked))
      return .keptOffNode(node, untilReboot: isUnreported)
    }
    if named == nil, pod.isUnschedulable {
      let returned = dangerous.filter { $1.contact == .regained && placement.excludes($0) }
      waiting[pod.reference] = returned.keys.min().map(Problem.nodeHasJustReturned)
    }
    let isExposed = !holders.keys.allSatisfy(placement.excludes)
    let isStuck = pod.isUnschedulable && placement.excludesMore(than: Set(dangerous.keys))
    guard isExposed || isStuck, view.now >= nextDeletionAt else { return nil }
    nextDeletionAt = view.now + Self.deletionInterval
    return .direct(pod.reference, .delete(.misplaced))
  }
}
