import Kubernetes

/// The nodes that may have a revoked mount, from the watch of Nodes. In a healthy cluster there are hardly any.
struct NodeMountIndex: Sendable {
  /// What is kept from the loss of a node until it is steady again.
  private struct Outage {
    var boot: String?
    /// The disks that the node had mounted, and has not reported as unmounted.
    var mounted: Set<String>
    /// Whether the node was already lost when this replica first saw it.
    var isStartUnknown: Bool
    /// Set while the node is back, and ready.
    var steadyAt: Duration?
    /// Set while the Node is deleted.
    var forgetAt: Duration?
  }

  /// How long a kubelet that has returned gets to report its volumes. A disk that left without the hook has no fence,
  /// so this is also all the time that a restarted kubelet has to unmount it. A kubelet retries within 122 seconds.
  static let settlingTime = Duration.seconds(150)
  /// How long a Node that was deleted with disks in use is expected to register again.
  private static let deletedLifetime = Duration.seconds(86_400)

  /// The CSI drivers whose detach revokes access. Without one, no node is kept.
  var drivers: Set<String> = []
  private(set) var nodes: [String: NodeMounts] = [:]
  private var outages: [String: Outage] = [:]
  /// The nodes that are back, and have fences.
  private var fenced: [String: KubernetesNode] = [:]

  /// By node, the disks that have a fence and no mount that is revoked, or could still be.
  var obsoleteFences: [String: Set<String>] {
    fenced.compactMapValues { node in
      let needed = (outages[node.name]?.mounted ?? []).union(nodes[node.name]?.revoked ?? [])
        // Kubernetes would detach these at once if the node were lost again.
        .union(node.volumesInUse.intersection(node.volumesAttached))
      let obsolete = node.disksWithFences.subtracting(needed.intersection(node.fencedDisks))
      return obsolete.isEmpty ? nil : obsolete
    }
  }

  /// Returns whether ``nodes`` has changed.
  ///
  /// - Parameter old: The Node's previous version, if this replica has seen one.
  mutating func update(_ node: KubernetesNode, old: KubernetesNode?, now: Duration) -> Bool {
    if drivers.isEmpty { return false }
    fenced[node.name] = node.isSilent || node.disksWithFences.isEmpty ? nil : node
    let before = nodes[node.name]
    let lastBoot = outages[node.name]?.boot ?? old?.boot?.id
    // No mount outlasts a reboot.
    if !node.isSilent, let lastBoot, let boot = node.boot, boot.id != lastBoot { forget(node.name) }
    // A fence outlasts its driver's place in the list.
    let inUse = disks(node.volumesInUse).union(node.fencedDisks.intersection(node.volumesInUse))
    var mounts = NodeMounts(
      contact: node.isSilent ? .lost : .regained, inUse: inUse,
      attached: inUse.intersection(node.volumesAttached), revoked: nodes[node.name]?.revoked ?? [],
      fenced: node.fencedDisks.subtracting(node.volumesAttached), unreported: node.unreportedDisks)
    // These have lost their fences with an earlier Node of this name.
    if let known = nodes[node.name] {
      mounts.unreported.formUnion(known.unreported.subtracting(known.fenced))
    }
    var outage = outages[node.name]
    if node.isSilent {
      // A kubelet reports a new boot before its node loses the taint.
      outage = Outage(
        boot: outage?.boot ?? node.boot?.id, mounted: outage?.mounted ?? [],
        isStartUnknown: outage?.isStartUnknown ?? (old == nil))
      // A disk that was not attached yet had no mount.
      if let old, before?.contact != .lost {
        let mounted = disks(old.volumesInUse).union(inUse).intersection(old.volumesAttached)
        outage?.mounted.formUnion(mounted)
      }
      outage?.mounted.formUnion(node.fencedDisks)
    } else {
      // This replica has missed the return, or the outage.
      let known = old.flatMap { $0.isSilent ? nil : $0.fencedDisks } ?? []
      if outage == nil, !node.fencedDisks.isSubset(of: known.union(node.volumesAttached)) {
        outage = Outage(boot: node.boot?.id, mounted: node.fencedDisks, isStartUnknown: false)
      }
      // A kubelet removes the entry of a disk that it has unmounted. A Node that registers again has none yet.
      // After a further list, the hook's release and the node's return can be one change.
      var unmounted = old.flatMap { $0.isSilent ? nil : $0.volumesInUse.subtracting(inUse) } ?? []
      unmounted.subtract(mounts.unreported.subtracting(old?.volumesAttached ?? []))
      // The leader, or an administrator, knows of the unmount.
      unmounted.formUnion(old?.fencedDisks.subtracting(node.fencedDisks) ?? [])
      mounts.revoked.subtract(unmounted)
      outage?.mounted.subtract(unmounted)
      outage?.forgetAt = nil
      // A kubelet cannot unmount without its container runtime.
      let steadyAt = outage?.steadyAt ?? now + Self.settlingTime
      outage?.steadyAt = node.isReady ? steadyAt : nil
    }
    // The kubelet's first report restores the entries that were released. No new Pod has come by then.
    if outage?.isStartUnknown == true, node.isSilent || before?.contact == .lost {
      outage?.mounted.formUnion(inUse)
    }
    mounts.revoked.formUnion(outage?.mounted.subtracting(node.volumesAttached) ?? [])
    outages[node.name] = outage
    nodes[node.name] = outage == nil ? Self.settled(mounts) : mounts
    return nodes[node.name] != before
  }

  /// Returns whether ``nodes`` has changed.
  mutating func remove(_ node: KubernetesNode, now: Duration) -> Bool {
    let name = node.name
    fenced[name] = nil
    // Deleting the Node of a machine that is only cut off leaves its mounts, and its kubelet can register again.
    guard let mounts = nodes[name],
      !mounts.revoked.isEmpty || mounts.contact == .lost && !mounts.inUse.isEmpty
    else { return forget(name) }
    outages[name, default: Outage(boot: node.boot?.id, mounted: [], isStartUnknown: false)]
      .forgetAt =
      now + Self.deletedLifetime
    outages[name]?.steadyAt = nil
    // A kubelet registers only when it starts.
    nodes[name]?.unreported.formUnion(mounts.revoked)
    nodes[name]?.fenced = []
    nodes[name]?.contact = .lost
    return nodes[name] != mounts
  }

  /// Trusts the nodes that have had their time, and returns whether there was one.
  mutating func settle(now: Duration) -> Bool {
    let due = outages.filter { ($1.steadyAt ?? $1.forgetAt).map { $0 <= now } == true }
    for (name, outage) in due {
      outages[name] = nil
      nodes[name] = outage.forgetAt == nil ? nodes[name].flatMap(Self.settled) : nil
    }
    return !due.isEmpty
  }

  private func disks(_ volumes: Set<String>) -> Set<String> {
    volumes.filter { CSIVolume.isName($0, ofAnyOf: drivers) }
  }

  @discardableResult
  private mutating func forget(_ name: String) -> Bool {
    outages[name] = nil
    return nodes.removeValue(forKey: name) != nil
  }

  private static func settled(_ mounts: NodeMounts) -> NodeMounts? {
    let revoked = mounts.revoked.intersection(mounts.inUse.union(mounts.unreported))
    let doubtful = mounts.inUse.subtracting(mounts.attached.subtracting(revoked))
    if doubtful.isEmpty, revoked.isEmpty, mounts.fenced.isEmpty { return nil }
    return NodeMounts(
      contact: .steady, inUse: doubtful, revoked: revoked, fenced: mounts.fenced,
      unreported: mounts.unreported)
  }
}
