package import Kubernetes
package import PodInjection

/// What the cache knows about the ReplicaSet of a Pod that is being admitted.
package struct RevisionHistory: Sendable {
  /// See ``GuardedWorkload/wasAvailable``.
  package var wasAvailable = false
  /// What the ReplicaSet's Pods have run, if it is known to work.
  package var images: PinnedImages?

  package init() {}

  /// - Parameters:
  ///   - workloads: The workloads of the Pod's key.
  ///   - pods: The Pods of that key.
  ///   - lastImages: What the ReplicaSet's last Pod ran, if that has only just gone.
  package init(
    of replicaSet: WorkloadReference, among workloads: [GuardedWorkload], pods: [ManagedPod],
    lastImages: PinnedImages?
  ) {
    guard let revision = workloads.first(where: { $0.workload == replicaSet }),
      revision.isProven(among: workloads)
    else { return }
    wasAvailable = revision.wasAvailable
    let own = pods.filter { $0.controller == replicaSet && $0.images != nil }
    // A Pod that is being replaced has run. One that is not Ready may have got a later image.
    let served = own.first(where: \.isReadyHolder) ?? own.first(where: \.isBeingDeleted)
    images = served?.images ?? lastImages ?? own.first?.images
  }
}
