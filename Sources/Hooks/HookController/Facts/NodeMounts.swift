import Kubernetes

/// The disks of a node that may have a *revoked mount*: one of a disk that was detached while it was mounted.
///
/// A kubelet unmounts such a disk once it sees that the Pod is gone. If another Pod with that disk reaches the node
/// first, the kubelet keeps the mount and gives it to that Pod, with caches from before the detach.
struct NodeMounts: Sendable, Hashable {
  enum Contact: Sendable {
    /// The kubelet is silent. Its list lacks the disks that were released.
    case lost
    /// The kubelet has just returned, and may not have restored its list yet.
    case regained
    case steady
  }

  var contact: Contact
  /// The disks in its `volumesInUse`. With steady contact, only those that are revoked or not attached.
  var inUse: Set<String> = []
  /// Those of them that are attached.
  var attached: Set<String> = []
  /// The disks that were detached while the node was lost, and that it is not known to have unmounted. Without a
  /// fence, an unguarded Pod can take such a mount over, and have the disk attached again.
  var revoked: Set<String> = []
  /// The detached disks that cannot be attached to it until their fences are lifted.
  var fenced: Set<String> = []
  /// The disks that a restarted kubelet says nothing about. Only a reboot shows that their mounts are gone.
  var unreported: Set<String> = []

  /// All disks that it may have mounted, as far as is known.
  var disks: Set<String> { inUse.union(revoked).union(fenced) }

  /// Whether a new Pod with these disks could get a revoked mount here, now or later, or would wait at a fence.
  ///
  /// - Parameter shared: The disks that a Pod on this node uses. Kubernetes does not detach those.
  func endangers(_ disks: Set<String>, shared: Set<String>) -> Bool {
    guard disks.isDisjoint(with: revoked), disks.isDisjoint(with: fenced) else { return true }
    return switch contact {
    case .lost: !disks.isEmpty
    case .regained: !disks.isSubset(of: shared)
    case .steady: !disks.intersection(inUse).isSubset(of: shared)
    }
  }
}
