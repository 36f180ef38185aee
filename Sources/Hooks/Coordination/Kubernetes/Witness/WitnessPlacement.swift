import Kubernetes

/// Decides from the cluster's Nodes whether a ``Witness`` is far enough from a holder. If the two
/// failed together, the failover would take the whole outage tolerance.
struct WitnessPlacement: Sendable {
  /// By name.
  var nodes: [String: KubernetesNode] = [:]
  /// Whether ``nodes`` has all Nodes.
  var isListed = false

  /// A witness must be on another node if another node could run its holder, and in another zone if
  /// another zone could. Otherwise only a new node could take over, and the old Node is deleted then.
  func allows(witnessOn witness: String, holderOn holder: String?) -> Bool {
    guard let holder else { return true }
    let tolerated = nodes[holder]?.lastingTaints ?? []
    func hasNode(where matches: (KubernetesNode) -> Bool) -> Bool {
      nodes.values.contains {
        matches($0) && $0.hasBeenReady && $0.lastingTaints.isSubset(of: tolerated)
      }
    }
    if witness == holder, !isListed || hasNode(where: { $0.name != holder }) { return false }
    guard let zone = nodes[holder]?.zone, nodes[witness]?.zone == zone else { return true }
    return !hasNode { $0.zone != nil && $0.zone != zone }
  }

  /// Returns a node's boot, if a process there has read the same ID from its kernel.
  func boot(of name: String?, confirming id: String?) -> KubernetesNode.Boot? {
    let boot = name.flatMap { nodes[$0]?.boot }
    return boot?.id == id ? boot : nil
  }

  /// Whether an operator has confirmed that the node is off.
  func isOutOfService(_ name: String?) -> Bool {
    name.flatMap { nodes[$0] }?.isOutOfService == true
  }
}
