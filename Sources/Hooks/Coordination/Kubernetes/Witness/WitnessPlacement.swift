import Kubernetes

/// Decides from the cluster's Nodes whether a ``Witness`` is far enough from a holder. If the two
/// failed together, the failover would take the whole outage tolerance.
struct WitnessPlacement: Sendable {
  private var nodes: [String: KubernetesNode] = [:]
  /// During a list, the names that it has not confirmed yet.
  private var unlisted: Set<String> = []
  private var isListed = false

  mutating func apply(_ change: Reflector<KubernetesNode>.Change) {
    switch change {
    case .listStarted: unlisted = Set(nodes.keys)
    case .listFinished:
      for name in exchange(&unlisted, with: []) { nodes[name] = nil }
      isListed = true
    case .upserted(let node):
      unlisted.remove(node.name)
      nodes[node.name] = node
    case .deleted(let node): nodes[node.name] = nil
    }
  }

  /// A witness must be on another node if another node could run its holder, and in another zone if
  /// another zone could. Otherwise no Pod would take over anyway.
  func allows(witnessOn witness: String, holderOn holder: String?) -> Bool {
    guard let holder else { return true }
    let tolerated = nodes[holder]?.lastingTaints ?? []
    func hasNode(where matches: (KubernetesNode) -> Bool) -> Bool {
      nodes.values.contains { matches($0) && $0.lastingTaints.isSubset(of: tolerated) }
    }
    if witness == holder, !isListed || hasNode(where: { $0.name != holder }) { return false }
    guard let zone = nodes[holder]?.zone, nodes[witness]?.zone == zone else { return true }
    return !hasNode { $0.zone != nil && $0.zone != zone }
  }

  /// Whether an operator has confirmed that the node is off.
  func isOutOfService(_ name: String?) -> Bool {
    name.flatMap { nodes[$0] }?.isOutOfService == true
  }
}
