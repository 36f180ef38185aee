import Coordination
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
    /// The value of the key annotation, or nil without the guard.
    var key: String?
  }

  /// How long an update waits for one step of a handover or a fallback.
  private static let stepMilliseconds = 60_000
  /// The Deployment controller changes these when the owner scales, or sets another strategy.
  private static let sizeAnnotations = (
    desired: "deployment.kubernetes.io/desired-replicas",
    maximum: "deployment.kubernetes.io/max-replicas"
  )

  let pods: PodAdmission

  /// Returns for how long a ReplicaSet may still take over from a newer one, which is negative once that is over.
  ///
  /// The time begins anew with each step: the old Pod's end, the new Pod's start and its first crash, and the old
  /// revision's fresh Pod getting a node and the key.
  ///
  /// - Parameters:
  ///   - pods: The Pods of its key.
  ///   - record: Nil if the store cannot be read.
  ///   - now: In Unix milliseconds.
  static func timeLeft(
    for replicaSet: WorkloadReference, among pods: [ManagedPod], _ record: KeyRecord?, now: Int
  ) -> Duration {
    let unready = pods.filter { !$0.hasEnded && $0.deployment == replicaSet.workload }
      .filter { !$0.isReady || $0.isBeingDeleted }
    let fresh = unready.filter { $0.controller == replicaSet && $0.isStaying }
    if !fresh.isEmpty, fresh.allSatisfy({ $0.hasCrashed || $0.isFailing }) { return .seconds(-1) }
    let isFree = record.map { $0.usedCount < $0.length ?? 0 } == true
    var steps = fresh.map(\.startedAt)
    for pod in unready {
      let holder = record?.grant(boundTo: pod.reference.uid)?.holder
      let isLeaving = pod.controller == replicaSet && pod.isBeingDeleted && holder != nil
      let isNext = isFree && record?.hasWaiter(pod.reference.uid) == true
      if isLeaving || isNext { steps.append(now) }
      if let holder { steps.append(holder.since * 1000) }
      // Only the first crash counts, because that lets the fresh Pod start.
      if pod.hasCrashed, fresh.contains(where: { $0.node == nil && !$0.isUnschedulable }) {
        steps.append(pod.runs.endedAt ?? 0)
      }
    }
    return .milliseconds((steps.max() ?? 0) + stepMilliseconds - now)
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
    let left = Self.timeLeft(
      for: before.workload, among: pods.existingPods(key), record, now: pods.time.unixMilliseconds)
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
