import HookFacts
import Kubernetes

/// What keeps the Pods of a key's Deployments from going on.
struct RolloutHolds: Sendable {
  /// The UIDs of the Pods that stay gated and deferred.
  var pods: Set<String> = []
  /// The Deployments whose older revisions want Pods without the key, even if those do not exist.
  var adoptions: Set<WorkloadReference> = []
  /// Why a Deployment's rollout cannot go on.
  var reasons: [WorkloadReference: RolloutProblem] = [:]
  /// The nodes of successors that have not taken their key, and may be dead.
  var silentNodes: Set<String> = []

  mutating func add(_ held: some Sequence<ManagedPod>) {
    pods.formUnion(held.map(\.reference.uid))
  }
}
