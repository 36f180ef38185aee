import Kubernetes
import PodContract

extension DiskClient {
  /// Creates the client of one installation of the hook.
  init(_ client: KubernetesClient, drivers: Set<String>, of identity: HookIdentity) {
    let marks = Marks(
      guardAnnotation: identity.guardAnnotation, managedLabel: identity.managedLabel,
      gate: identity.diskGate,
      excludedNodesAnnotation: identity.excludedNodesAnnotation)
    self.init(client, drivers: drivers, marks: marks)
  }
}
