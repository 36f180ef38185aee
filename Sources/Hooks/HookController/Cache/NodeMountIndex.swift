import Kubernetes

/// The nodes that may have a revoked mount, from the watch of Nodes. In a healthy cluster there are hardly any.
struct NodeMountIndex: Sendable {
  /// How long a kubelet that has returned gets to unmount, and to report its volumes. After a restart it is
  /// ready before it has found its mounts, and it waits up to 122 seconds before it repeats an unmount.
  static let settlingTime = Duration.seconds(150)
  /// How long a Node that was deleted with disks in use is expected to register again.
  private static let deletedLifetime = Duration.seconds(86_400)

  /// The CSI drivers whose detach revokes access. Without one, no node is kept.
  var drivers: Set<String> = []
  private(set) var nodes: [String: NodeMounts] = [:]
  /// When each node that has returned counts as steady.
  private var steadyAt: [String: Duration] = [:]
  /// The boot in which each node that is not steady was lost.
  private var lostBoots: [String: String] = [:]
  /// When each deleted Node is forgotten.
  private var forgetAt: [String: Duration] = [:]

  /// Returns whether ``nodes`` has changed.
  mutating func update(_ node: KubernetesNode, now: Duration) -> Bool {
    if drivers.isEmpty { return false }
    forgetAt[node.name] = nil
    if node.isSilent {
      steadyAt[node.name] = nil
      lostBoots[node.name] = node.boot?.id ?? lostBoots[node.name]
    } else if let lost = lostBoots[node.name], let boot = node.boot, boot.id != lost {
      // No mount outlasts a reboot.
      steadyAt[node.name] = nil
      lostBoots[node.name] = nil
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
  mutating func remove(_ name: String, now: Duration) -> Bool {
    // Deleting the Node of a machine that is only cut off leaves its mounts, and its kubelet can register again.
    if let mounts = nodes[name], mounts.contact == .lost, !mounts.inUse.isEmpty {
      forgetAt[name] = now + Self.deletedLifetime
      return false
    }
    return forget(name)
  }

  private mutating func forget(_ name: String) -> Bool {
    steadyAt[name] = nil
    lostBoots[name] = nil
    forgetAt[name] = nil
    return nodes.removeValue(forKey: name) != nil
  }

  /// Trusts the nodes that have had their time, and returns whether there was one.
  mutating func settle(now: Duration) -> Bool {
    let names = steadyAt.filter { $0.value <= now }.keys
    for name in names {
      steadyAt[name] = nil
      lostBoots[name] = nil
      nodes[name] = nodes[name].flatMap(Self.settled)
    }
    let gone = forgetAt.filter { $0.value <= now }.keys
    for name in gone { _ = forget(name) }
    return !names.isEmpty || !gone.isEmpty
  }

  private static func settled(_ mounts: NodeMounts) -> NodeMounts? {
    let detached = mounts.inUse.subtracting(mounts.attached)
    return detached.isEmpty ? nil : NodeMounts(contact: .steady, inUse: detached)
  }
}
