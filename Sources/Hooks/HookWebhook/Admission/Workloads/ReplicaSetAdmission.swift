import Core
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Makes a further update of a Deployment wait for a handover that is in progress.
///
/// To make room for an update, the Deployment controller removes unavailable Pods, and begins with the oldest
/// ReplicaSet (`cleanupUnhealthyReplicas` in Kubernetes). During a handover, that is the only one known to work.
/// So this refuses that step until either revision is available. The controller then removes the other one.
/// It does not retry by itself, so ``FallbackRule`` wakes it if neither succeeds in time.
struct ReplicaSetAdmission: Sendable {
  /// What the decision needs of each ReplicaSet of a Deployment.
  struct Revision: Sendable, Equatable {
    var number: Int
    var replicas: Int
    var availableCount: Int
    var isGuarded: Bool
  }

  /// How long an update waits for one step of a handover or a fallback.
  private static let stepMilliseconds = 60_000
  /// The Deployment controller changes these when the owner scales, or sets another strategy.
  private static let sizeAnnotations = (
    desired: "deployment.kubernetes.io/desired-replicas",
    maximum: "deployment.kubernetes.io/max-replicas"
  )

  let pods: PodAdmission

  /// Returns until when a ReplicaSet may still take over from a newer one, in Unix milliseconds, or 0.
  ///
  /// - Parameter pods: The Pods of its key.
  static func keptUntil(_ replicaSet: WorkloadReference, among pods: [ManagedPod]) -> Int {
    let related = pods.filter { !$0.hasEnded && $0.deployment == replicaSet.workload }
    let own = related.filter { $0.controller == replicaSet }
    let lastCrashAt = related.filter(\.hasCrashed).compactMap(\.runs.endedAt).max() ?? 0
    let shutdown = own.first(where: \.isBeingDeleted)?.gracePeriod.components.seconds ?? 0
    let starting = own.filter { $0.isStaying && !$0.isReady && !$0.hasCrashed && !$0.isFailing }
    return starting.map { pod in
      let since =
        pod.isGated ? max(pod.startedAt + Int(shutdown) * 1000, lastCrashAt) : pod.startedAt
      return since + stepMilliseconds
    }.max() ?? 0
  }

  /// Reviews an update of a ReplicaSet. Whatever cannot be read in time lets it pass.
  ///
  /// - Parameter deadline: On the monotonic clock.
  func review(_ request: AdmissionRequest, deadline: Duration) async -> AdmissionResponse {
    guard let old = request.oldObject, let new = request.object,
      let before = try? GuardedWorkload(
        old, kind: .replicaSet, of: pods.identity, by: pods.claims.hook.annotationRules),
      let number = before.revision, let size = Self.size(in: old),
      Self.size(in: new) ?? (0, 0) == size,
      (try? new.field("spec", "replicas"))?.integer ?? 1 < before.replicas,
      let revisions = try? await pods.searches?.revisions(before.workload, old, deadline),
      let current = revisions.max(by: { $0.number < $1.number }), current.isGuarded,
      revisions.map(\.availableCount).reduce(0, +) < size.desired
    else { return .allowed }
    let superseded = revisions.first {
      number < $0.number && $0.number < current.number && $0.availableCount < $0.replicas
    }
    let key = pods.claims.hook.limits?.current.aliases[before.key] ?? before.key
    guard let superseded,
      pods.time.unixMilliseconds < Self.keptUntil(before.workload, among: pods.existingPods(key))
    else { return .allowed }
    return .denied(
      "revision \(superseded.number) is not available yet, and revision \(number) runs again if it fails"
    )
  }

  private static func size(in replicaSet: JSONNode) -> (desired: Int, maximum: Int)? {
    func number(_ name: String) -> Int? {
      (try? replicaSet.field("metadata", "annotations", name))?.string.flatMap { Int($0) }
    }
    guard let desired = number(sizeAnnotations.desired),
      let maximum = number(sizeAnnotations.maximum)
    else { return nil }
    return (desired, maximum)
  }
}
