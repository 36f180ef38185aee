package import JSON

/// Says how a workload rolls out, given that only a limited number of its Pods can be Ready.
///
/// A Pod without the lock or a permit is refused or stays unready, and workload controllers replace old Pods
/// only as new ones become Ready. `RolloutRule` solves that for most Deployments.
package struct RolloutCheck {
  /// Why a rollout may not finish. None of this applies with `standby: ready`.
  package enum Problem: Hashable {
    /// The Deployment stops no old Pod until a new one is Ready, so that has to wait beside them.
    case needsHandover
    case tooManyReplicas(Int)
    /// The DaemonSet has too many Pods if it runs on more nodes than the capacity.
    case onePodPerNode
    /// Like `needsHandover`, once the DaemonSet runs on as many nodes as the capacity.
    case surgingDaemonSet
  }

  package let kind: WorkloadKind
  /// The workload's `spec`, with the API server's defaults.
  package let spec: JSONNode
  /// How many Pods of one key can be Ready: 1 for a lock, or the number of permits.
  package let capacity: Int

  package init(kind: WorkloadKind, spec: JSONNode, capacity: Int) {
    self.kind = kind
    self.spec = spec
    self.capacity = capacity
  }

  /// The API server refuses a value beyond 32 bits only after admission.
  package var replicas: Int { Int(Int32(clamping: (try? spec.field("replicas"))?.integer ?? 1)) }

  /// Nil if the workload can roll out.
  package var problem: Problem? {
    switch kind {
    case .deployment, .statefulSet:
      if replicas > capacity { return .tooManyReplicas(replicas) }
      // With fewer replicas a surge Pod gets a permit.
      return replicas == capacity && unavailableCount == 0 ? .needsHandover : nil
    case .daemonSet: return unavailableCount == 0 ? .surgingDaemonSet : .onePodPerNode
    case .job, .cronJob: return nil
    }
  }

  /// Whether a new template stops the application although no new Pod is Ready.
  package var stopsOldPodsFirst: Bool {
    kind == .deployment ? unavailableCount >= replicas : unavailableCount > 0
  }

  /// How many old Pods end before a new one is Ready, as in the Deployment controller's `ResolveFenceposts`.
  package var unavailableCount: Int {
    switch kind {
    case .deployment:
      guard (try? spec.field("strategy", "type"))?.string != "Recreate" else { return replicas }
      let unavailable = count("strategy", "maxUnavailable", or: 25, roundingUp: false)
      let surge = count("strategy", "maxSurge", or: 25, roundingUp: true)
      return surge == 0 ? max(unavailable, 1) : unavailable
    case .statefulSet: return 1
    case .daemonSet:
      let isRolling = (try? spec.field("updateStrategy", "type"))?.string != "OnDelete"
      return isRolling && count("updateStrategy", "maxSurge", or: 0, roundingUp: true) > 0 ? 0 : 1
    case .job, .cronJob: return 0
    }
  }

  /// Reads a limit of a rolling update, which is a count or a percentage such as `25%`.
  ///
  /// - Parameter fallback: The percentage if the limit is missing or invalid.
  private func count(_ strategy: String, _ name: String, or fallback: Int, roundingUp: Bool) -> Int
  {
    let value = try? spec.field(strategy, "rollingUpdate", name)
    if let count = value?.integer { return count }
    let percent = value?.string.flatMap { UInt16($0.dropLast()) }.map(Int.init) ?? fallback
    return (percent * replicas + (roundingUp ? 99 : 0)) / 100
  }
}
