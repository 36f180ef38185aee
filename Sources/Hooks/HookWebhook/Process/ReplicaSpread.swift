import Kubernetes

/// Decides when a replica of the webhook must move, because all replicas share a node or a zone
/// although they need not, as after a drain. Kubernetes never moves a running Pod.
///
/// The oldest replica moves the newest, once for each node that becomes usable. So nothing repeats if
/// the scheduler puts the replacement in the same place.
struct ReplicaSpread {
  /// The name of the replica that decides.
  private let name: String
  /// The usable nodes for which a replica has already been moved.
  private var triedNodes: Set<String> = []
  /// The usable nodes on which a replica would be further from the others.
  private var betterNodes: Set<String> = []
  /// Whether all replicas are on one node, and another could run one.
  private(set) var sharesNode = false

  init(replica name: String) { self.name = name }

  /// Returns the replica to evict, if any.
  ///
  /// - Parameter nodes: All Nodes, by name.
  mutating func decide(_ replicas: [PodReplica], nodes: [String: KubernetesNode]) -> PodReplica? {
    let byAge = replicas.sorted {
      ($0.createdAt, $0.reference.name) < ($1.createdAt, $1.reference.name)
    }
    let usable = nodes.values.filter { byAge.first?.fits($0) == true }
    let occupied = replicas.compactMap(\.node)
    let isOneNode = Set(occupied).count == 1
    let better =
      occupied.count > 1 ? usable.filter { Self.isBetter($0, than: occupied, nodes) } : []
    betterNodes = Set(better.map(\.name))
    sharesNode = isOneNode && !betterNodes.isEmpty
    triedNodes.formIntersection(usable.map(\.name))
    // While a replica starts or is missing, the last move has no result yet.
    guard replicas.count > 1, replicas.allSatisfy(\.isReady) else { return nil }
    if betterNodes.isEmpty { triedNodes = [] }
    guard byAge.first?.reference.name == name, !betterNodes.isSubset(of: triedNodes) else {
      return nil
    }
    return byAge.last
  }

  /// Notes that the replica of the last decision was evicted.
  mutating func didEvict() { triedNodes.formUnion(betterNodes) }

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
