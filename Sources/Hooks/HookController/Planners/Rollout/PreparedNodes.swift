import HookFacts
import Kubernetes

/// Remembers where an adoption's placeholder has pulled its images, so that the real Pod need not pull them while
/// nothing runs.
struct PreparedNodes: Sendable {
  /// How long after a placeholder's end its node is still preferred.
  private static let lifetime = Duration.seconds(60)
  /// How long a real Pod waits for the end of a placeholder that repels it.
  private static let longestWait = Duration.seconds(10)

  private struct Entry {
    let node: String
    let since: Duration
    var isOccupied: Bool
    var seenAt: Duration
  }

  /// By ReplicaSet.
  private var entries: [WorkloadReference: Entry] = [:]

  mutating func observe(_ view: KeyView) {
    entries = entries.filter { view.now < $1.seenAt + Self.lifetime }
    for controller in entries.keys { entries[controller]?.isOccupied = false }
    let leaving = view.pods.filter { $0.isPlaceholder && $0.isBeingDeleted }
    for pod in view.deletedPods.filter(\.isPlaceholder) + leaving {
      guard let controller = pod.controller, let node = pod.node else { continue }
      let since = entries[controller].flatMap { $0.node == node ? $0.since : nil } ?? view.now
      entries[controller] = Entry(
        node: node, since: since, isOccupied: leaving.contains(pod) && !pod.hasEnded,
        seenAt: view.now)
    }
  }

  /// The ready node that has a Pod's images, if one is known.
  func node(for pod: ManagedPod, _ view: KeyView) -> String? {
    guard !pod.isPlaceholder, let node = pod.controller.flatMap({ entries[$0]?.node }) else {
      return nil
    }
    return view.unreadyNodes.contains(node) ? nil : node
  }

  /// Until when a Pod waits, because its anti-affinity would outweigh the preference while the placeholder is there.
  func waitEnd(of pod: ManagedPod, _ view: KeyView) -> Duration? {
    guard pod.hasAntiAffinity, node(for: pod, view) != nil,
      let entry = pod.controller.flatMap({ entries[$0] }), entry.isOccupied
    else { return nil }
    return entry.since + Self.longestWait
  }
}
