import Coordination
import HookFacts
import Kubernetes

/// Has Kubernetes detach a disk from a dead node at once, when a Pod on another node waits for it.
///
/// The detach revokes the old node's access, which is the same as a power loss for the disk. It must not come before
/// the successor has its node, or while any Pod could still take the disk to the old one. The rule remembers no
/// eviction, so a new leader goes on where the last one stopped.
struct DiskReleaseRule: KeyRule {
  /// The API server's reason for refusing a release, by node.
  private(set) var refusals: [String: String] = [:]
  /// The node that has a disk of each waiting Pod.
  private(set) var waiting: [ObjectReference: String] = [:]
  private var lookups = DiskLookups()

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    if view.nodeMounts == nil, view.pods.contains(where: { isWaitingForVolumes($0, view) }) {
      decision.decideAgain(at: view.now + .seconds(1))
    }
    let dead = (view.nodeMounts ?? [:]).filter {
      view.deadNodes.contains($0) && !$1.attached.isEmpty
    }
    let successors = dead.isEmpty ? [] : view.pods.filter { isWaitingForVolumes($0, view) }
    waiting = waiting.filter { pod, _ in successors.contains { $0.reference == pod } }
    refusals = refusals.filter { dead[$0.key] != nil }
    let (results, due, dueAt) = lookups.advance(successors, on: dead, view)
    for result in results {
      guard let usage = result.usage else { continue }
      waiting[result.pod.reference] = nil
      for (node, mounts) in dead where !usage.exposedNodes.contains(node) {
        let disks = mounts.attached.intersection(usage.disks)
        // A Pod that someone else has force-deleted can still run there, and hold the lock.
        guard !disks.isEmpty, disks.isDisjoint(with: usage.shared[node] ?? []),
          let record = try view.record(allowsCached: false),
          !record.grants.contains(where: { !$0.isStale && $0.holder?.node == node })
        else { continue }
        waiting[result.pod.reference] = node
        decision.actions.append(.releaseDisks(disks, from: node))
      }
    }
    decision.actions += due.map { .lookUp($0) }
    decision.decideAgain(at: dueAt)
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    if case .releaseDisks(_, let node) = action { refusals[node] = nil }
  }

  mutating func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView)
    -> Duration?
  {
    if case .releaseDisks(_, let node) = action { refusals[node] = reason }
    return nil
  }

  /// A kubelet starts no container before it has mounted all volumes.
  private func isWaitingForVolumes(_ pod: ManagedPod, _ view: KeyView) -> Bool {
    guard case .forcedIfMovable = pod.eviction else { return false }
    return pod.isStaying && pod.node != nil && !view.isStranded(pod) && !pod.isSidecarRunning
  }
}
