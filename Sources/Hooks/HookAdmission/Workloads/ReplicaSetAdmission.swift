import Coordination
import Core
import HookFacts
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Makes a further update of a Deployment wait for a handover that is in progress.
///
/// To make room for an update, the Deployment controller removes unavailable Pods, and begins with the oldest
/// ReplicaSet (`cleanupUnhealthyReplicas` in Kubernetes). During a handover, that is the only one known to work.
/// So this refuses that step until either revision is available. The controller then removes the other one.
/// It does not retry by itself, so the leader wakes it if neither succeeds in time.
struct ReplicaSetAdmission: Sendable {
  /// The Deployment controller changes these when the owner scales, or sets another strategy.
  private static let sizeAnnotations = (
    desired: "deployment.kubernetes.io/desired-replicas",
    maximum: "deployment.kubernetes.io/max-replicas"
  )

  let pods: PodAdmission

  /// Reviews an update of a ReplicaSet. Whatever cannot be read in time lets it pass.
  ///
  /// - Parameter deadline: On the monotonic clock.
  func review(_ request: AdmissionRequest, deadline: Duration) async -> AdmissionResponse {
    guard let old = request.oldObject, let new = request.object,
      let before = try? GuardedWorkload(
        old, kind: .replicaSet, of: pods.identity, by: pods.claims.hook.annotationRules),
      !before.isInitOnly, before.availableRevision != nil,
      let number = before.revision, let size = Self.size(in: old),
      Self.size(in: new) ?? (0, 0) == size,
      (try? new.field("spec", "replicas"))?.integer ?? 1 < before.replicas,
      let revisions = try? await pods.searches?.revisions(before.workload, old, deadline),
      let current = revisions.max(by: { $0.number < $1.number }), current.key != nil,
      !revisions.contains(where: { $0.number < number && $0.replicas > 0 }),
      revisions.map(\.availableCount).reduce(0, +) < size.desired
    else { return .allowed }
    let superseded = revisions.first {
      let isBetween = number < $0.number && $0.number < current.number
      return isBetween && $0.key == before.key.key && $0.availableCount < $0.replicas
    }
    guard let superseded else { return .allowed }
    let key = pods.claims.hook.annotationRules.limits.resolve(before.key.key, in: request.namespace)
    let record = try? await pods.claims.hook.store.read(key, .recent, deadline: deadline)
    let left = HandoverTimer.timeLeft(
      for: before.workload, availableCount: before.availableCount, among: pods.existingPods(key),
      record, now: pods.time.unixMilliseconds)
    guard left > .zero else { return .allowed }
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
