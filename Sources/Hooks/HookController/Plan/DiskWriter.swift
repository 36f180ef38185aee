import Kubernetes
import PodContract

/// Changes Nodes so that a disk can leave them. Each write can be repeated.
struct DiskWriter: Sendable {
  /// The keys of a dead node all patch it at about the same time, and each round lets one of them through.
  private static let attempts = 8

  let client: KubernetesClient
  let identity: HookIdentity
  let drivers: Set<String>

  /// Fences a Pod's disks on its node.
  ///
  /// - Throws: `.conflict` if the node is no longer unreachable.
  func fenceDisks(of pod: ObjectReference, on node: String) async throws {
    let disks = try await DiskClient(client, drivers: drivers, of: identity)
      .usage(of: pod, on: [:]).disks
    guard try await change(node, { try await $0.fence(disks) }) else {
      throw KubernetesError(.conflict, "node \(node) is no longer unreachable")
    }
  }

  /// Returns whether the Node still listed one of the disks.
  func release(_ disks: Set<String>, from node: String) async throws -> Bool {
    try await change(node) { try await $0.release(disks) }
  }

  /// Returns whether the Node still had a fence for one of the disks.
  func liftFences(of disks: Set<String>, on node: String) async throws -> Bool {
    try await change(node) { try await $0.lift(disks) }
  }

  /// Repeats a change of a Node after a conflict.
  private func change(_ node: String, _ body: (NodeDisks) async throws -> Bool) async throws -> Bool
  {
    let disks = NodeDisks(client, node: node)
    for _ in 1..<Self.attempts {
      do {
        return try await body(disks)
      } catch let error as KubernetesError where error.kind == .conflict {
        continue
      }
    }
    return try await body(disks)
  }
}
