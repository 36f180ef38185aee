package import Coordination
package import Kubernetes

/// Says how long a further update of a Deployment waits for a handover that is in progress. Admission refuses
/// that update meanwhile, and the controller wakes it afterwards.
package enum HandoverTimer {
  /// How long an update waits for one step of a handover or a fallback.
  private static let stepMilliseconds = 60_000

  /// Returns for how long a ReplicaSet may still take over from a newer one, which is negative once that is over.
  ///
  /// The time begins anew with each step: the old Pod's end, the new Pod's start and its first crash, and the old
  /// revision's fresh Pod getting a node and the key. It stands still while that Pod is Ready, and waits for
  /// `minReadySeconds` to become available.
  ///
  /// - Parameters:
  ///   - availableCount: How many of its Pods Kubernetes counts as available.
  ///   - pods: The Pods of its key.
  ///   - record: Nil if the store cannot be read.
  ///   - now: In Unix milliseconds.
  package static func timeLeft(
    for replicaSet: WorkloadReference, availableCount: Int, among pods: [ManagedPod],
    _ record: KeyRecord?, now: Int
  ) -> Duration {
    let pods = pods.filter { !$0.hasEnded && $0.deployment == replicaSet.workload }
    let own = pods.filter { $0.controller == replicaSet && $0.isStaying }
    if own.count(where: \.isReady) > availableCount { return .milliseconds(stepMilliseconds) }
    let fresh = own.filter { !$0.isReady }
    if !fresh.isEmpty, fresh.allSatisfy({ $0.runs.crash != nil || $0.isDown }) {
      return .seconds(-1)
    }
    let isFree = record.map { $0.usedCount < $0.length ?? 0 } == true
    var steps = fresh.map(\.startedAt)
    for pod in pods {
      let holder = record?.grant(boundTo: pod.reference.uid)?.holder
      let isLeaving = pod.controller == replicaSet && pod.isBeingDeleted && holder != nil
      let isNext = isFree && record?.hasWaiter(pod.reference.uid) == true
      if isLeaving || isNext { steps.append(now) }
      if let holder { steps.append(holder.since * 1000) }
      // Only the first crash counts, because that lets the fresh Pod start.
      if pod.runs.crash != nil, fresh.contains(where: { $0.node == nil && !$0.isUnschedulable }) {
        steps.append(pod.runs.endedAt ?? 0)
      }
    }
    return .milliseconds((steps.max() ?? 0) + stepMilliseconds - now)
  }
}
