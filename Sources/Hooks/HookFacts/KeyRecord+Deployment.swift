package import Coordination
package import Kubernetes

extension KeyRecord {
  /// Whether other workloads fill the key, so that no Pod of a Deployment has it or can get it by a handover.
  ///
  /// - Parameters:
  ///   - pods: The Pods of the key.
  ///   - issuer: Marks this installation's Pods, if other clusters can share the store.
  package func isFilledByOthers(
    than deployment: WorkloadReference, among pods: [ManagedPod], issuer: String?
  ) -> Bool {
    guard let length, usedCount >= length else { return false }
    return !holders.contains { holder in
      if let pod = pods.first(where: { $0.reference.uid == holder.podUID }) {
        return pod.deployment == deployment
      }
      // A claim has no Pod yet, and a grant can outlast its Pod.
      let isOfThisCluster = holder.issuer == nil || issuer == nil || holder.issuer == issuer
      return isOfThisCluster && holder.pod.hasPrefix("\(deployment.name)-")
    }
  }
}
