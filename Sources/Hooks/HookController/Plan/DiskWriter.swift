import Kubernetes
import PodContract

/// Writes what moves a disk from one node to another. Each write can be repeated.
struct DiskWriter: Sendable {
  let client: KubernetesClient
  let identity: HookIdentity
  let drivers: Set<String>

  func removeGate(of pod: ObjectReference, excluding nodes: Set<String>) async throws {
    let exclusion = Placement.excluding(nodes: nodes, annotation: identity.excludedNodesAnnotation)
    try await client.removeGate(
      identity.diskGate, of: pod, placing: nodes.isEmpty ? .anywhere : exclusion)
  }

  /// Returns whether the Node still listed one of the disks.
  func release(_ disks: Set<String>, from node: String) async throws -> Bool {
    try await DiskClient(client, drivers: drivers, of: identity).release(disks, from: node)
  }
}
