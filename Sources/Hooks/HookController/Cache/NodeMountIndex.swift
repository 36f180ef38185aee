import Kubernetes

/// The nodes that may have a revoked mount, from the watch of Nodes. In a healthy cluster there are hardly any.
struct NodeMountIndex: Sendable {
  /// How long a kubelet that has returned gets to unmount, and to report its volumes. It reports every 10 seconds,
  /// and after a restart it is ready before it has found its mounts.
  static let settlingTime = Duration.seconds(30)

  /// The CSI drivers whose detach revokes access. Without one, no node is kept.
  var drivers: Set<String> = []
  private(set) var nodes: [String: NodeMounts] = [:]
  /// When each node that has returned counts as steady.
  private var steadyAt: [String: Duration] = [:]

  /// Returns whether ``nodes`` has changed.
  mutating func update(_ node: KubernetesNode, now: Duration) -> Bool {
    if drivers.isEmpty { return false }
    if node.isSilent {
      steadyAt[node.name] = nil
    } else if nodes[node.name]?.contact == .lost {
      steadyAt[node.name] = now + Self.settlingTime
    }
    let inUse = node.volumesInUse.filter { CSIVolume.isName($0, ofAnyOf: drivers) }
    var mounts: NodeMounts? = NodeMounts(
      contact: node.isSilent ? .lost : .regained, inUse: inUse,
      attached: inUse.intersection(node.volumesAttached))
    if !node.isSilent, steadyAt[node.name] == nil { mounts = mounts.flatMap(Self.settled) }
    return exchange(&nodes[node.name], with: mounts) != mounts
  }

  /// Returns whether ``nodes`` has changed.
  mutating func remove(_ name: String) -> Bool {
    steadyAt[name] = nil
    return nodes.removeValue(forKey: name) != nil
  }

  /// Trusts the nodes that have had their time, and returns whether there was one.
  mutating func settle(now: Duration) -> Bool {
    let names = steadyAt.filter { $0.value <= now }.keys
    for name in names {
      steadyAt[name] = nil
      nodes[name] = nodes[name].flatMap(Self.settled)
    }
    return !names.isEmpty
  }

  private static func settled(_ mounts: NodeMounts) -> NodeMounts? {
    let detached = mounts.inUse.subtracting(mounts.attached)
    return detached.isEmpty ? nil : NodeMounts(contact: .steady, inUse: detached)
  }
}
