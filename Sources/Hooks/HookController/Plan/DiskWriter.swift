import Kubernetes
import PodContract

/// Writes what moves a disk from one node to another. Each write can be repeated.
struct DiskWriter: Sendable {
  /// The keys of a dead node all patch it at about the same time, and each round lets one of them through.
  private static let releaseAttempts = 8

  let client: KubernetesClient
  let identity: HookIdentity
  let drivers: Set<String>

  func removeGate(of pod: ObjectReference, excluding nodes: Set<String>) async throws {
    let exclusion = Placement.excluding(nodes: nodes, annotation: identity.excludedNodesAnnotation)
    try await client.removeGate(
      identity.diskGate, of: pod, placing: nodes.isEmpty ? .anywhere : exclusion)
  }

  /// Returns whether the Node still listed one of the disks. After a conflict it reads the Node again.
  func release(_ disks: Set<String>, from node: String) async throws -> Bool {
    let nodes = DiskClient(client, drivers: drivers, of: identity)
    for _ in 1..<Self.releaseAttempts {
      do {
        return try await nodes.release(disks, from: node)
      } catch let error as KubernetesError where error.kind == .conflict {
        continue
      }
    }
    return try await nodes.release(disks, from: node)
  }
}
