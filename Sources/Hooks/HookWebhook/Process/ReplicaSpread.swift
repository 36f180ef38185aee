import Kubernetes

/// Decides when the replicas of the webhook must move, because they share a node or a zone although they need
/// not, as after a drain. Kubernetes never moves a running Pod.
///
/// The oldest replica restarts their Deployment, once for each node that becomes usable. So nothing repeats if
/// the scheduler puts the new ones in the same place.
struct ReplicaSpread {
  /// The name of the replica that decides.
  private let name: String
  /// The usable nodes for which the replicas have already been moved. Nil before the first decision.
  private var triedNodes: Set<String>?
  /// The usable nodes on which a replica would be further from the others.
  private var betterNodes: Set<String> = []
  /// Whether all replicas are on one node, and another could run one.
  private(set) var sharesNode = false
  /// Whether this replica's node is being drained, and no node is left for the one that was evicted first, or
  /// for applications. The PodDisruptionBudget would then keep the drain waiting for ever, and protect nobody.
  private(set) var blocksDrain = false

  init(replica name: String) { self.name = name }

  /// Returns the replica whose Deployment must be restarted, if any.
  ///
  /// - Parameter nodes: All Nodes, by name.
  mutating func decide(_ replicas: [PodReplica], nodes: [String: KubernetesNode]) -> PodReplica? {
    let own = replicas.first { $0.reference.name == name }
    let usable = nodes.values.filter { own?.fits($0) == true }
    let occupied = replicas.compactMap(\.node)
    let better =
      occupied.count > 1 ? usable.filter { Self.isBetter($0, than: occupied, nodes) } : []
    betterNodes = Set(better.map(\.name))
    sharesNode = Set(occupied).count == 1 && !betterNodes.isEmpty
    let isCordoned = own?.node.flatMap { nodes[$0] }?.isCordoned == true
    let hasGeneralNode = nodes.values.contains {
      $0.isReady && !$0.isCordoned && $0.lastingTaints.isEmpty
    }
    blocksDrain = isCordoned && usable.isEmpty && !hasGeneralNode && occupied.count < replicas.count
    guard let own else { return nil }
    let tried = (triedNodes ?? (own.wasMoved ? Set(nodes.keys) : [])).intersection(
      usable.map(\.name))
    triedNodes = tried
    // While a replica starts or is missing, the last move has no result yet.
    guard own.movesWithoutHarm, replicas.count > 1, replicas.allSatisfy(\.isReady) else {
      return nil
    }
    if betterNodes.isEmpty { triedNodes = [] }
    let oldest = replicas.min {
      ($0.createdAt, $0.reference.name) < ($1.createdAt, $1.reference.name)
    }
    return oldest?.reference.name == name && !betterNodes.isSubset(of: tried) ? own : nil
  }

  /// Notes that the restart of the last decision has begun.
  mutating func didRestart() { triedNodes?.formUnion(betterNodes) }

  private static func isBetter(
    _ node: KubernetesNode, than occupied: [String], _ nodes: [String: KubernetesNode]
  ) -> Bool {
    // The image may exist for only one platform.
    guard !occupied.contains(node.name), node.platform == nodes[occupied[0]]?.platform else {
      return false
    }
    if Set(occupied).count == 1 { return true }
    let zones = Set(occupied.map { nodes[$0]?.zone })
    return zones.count == 1 && !zones.contains(nil) && node.zone != nil
      && !zones.contains(node.zone)
  }
}
