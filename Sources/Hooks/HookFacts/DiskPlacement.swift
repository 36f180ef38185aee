import JSON
import Kubernetes
import PodContract

/// How far a Pod with claims has been kept off the nodes that may have a revoked mount of its disks.
package struct DiskPlacement: Sendable, Hashable {
  private static let maximumNodes = 1024

  /// Whether it has the scheduling gate `HookIdentity.diskGate`.
  package let isGated: Bool
  /// Hashes of the names, so that the size is bounded.
  private let excludedNodes: Set<Int>

  /// Returns nil unless the Pod is gated, or is a ReplicaSet's or StatefulSet's that has a claim and no node.
  init?(_ pod: KubernetesPod, of identity: HookIdentity) throws(JSONError) {
    guard identity.isLock, pod.node == nil else { return nil }
    isGated = try pod.hasGate(identity.diskGate)
    let isReplaceable = try pod.controller()?.replacesPods == true
    let hasClaim = try !pod.claimNames().isEmpty
    guard isGated || isReplaceable && hasClaim else { return nil }
    let names = Placement.nodes(in: try pod.annotation(identity.excludedNodesAnnotation))
    excludedNodes = Set(names.prefix(Self.maximumNodes).map(\.hashValue))
  }

  package func excludes(_ node: String) -> Bool { excludedNodes.contains(node.hashValue) }

  /// Whether it is kept off a node that is not one of these.
  package func excludesMore(than nodes: Set<String>) -> Bool {
    !excludedNodes.isSubset(of: nodes.map(\.hashValue))
  }
}
