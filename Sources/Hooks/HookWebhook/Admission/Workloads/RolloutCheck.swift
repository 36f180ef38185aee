import JSON

/// Decides whether a workload can roll out although only a limited number of its Pods can be Ready.
///
/// A Pod without the lock or a permit is refused or stays unready, and workload controllers replace
/// old Pods only as new ones become Ready. None of this applies with `standby: ready`.
struct RolloutCheck {
  /// Why a rollout cannot finish.
  enum Problem: Hashable {
    /// The Deployment stops no old Pod until a new one is Ready, which needs an old one to stop.
    case blockedStrategy
    case tooManyReplicas(Int)
    /// The DaemonSet has too many Pods if it runs on more nodes than the capacity.
    case onePodPerNode
    /// Like `blockedStrategy`, once the DaemonSet runs on as many nodes as the capacity.
    case surgingDaemonSet
  }

  /// How many Pods of one key can be Ready: 1 for a lock, or the number of permits.
  let capacity: Int

  /// - Parameter spec: The workload's `spec`, with the API server's defaults.
  /// - Returns: `nil` if the workload can roll out, or has values that the API server will reject.
  func problem(of kind: WorkloadKind, spec: JSONNode) throws(JSONError) -> Problem? {
    switch kind {
    case .deployment, .statefulSet:
      let replicas = try spec.field("replicas")?.integer ?? 1
      if replicas > capacity { return .tooManyReplicas(replicas) }
      // With fewer replicas a surge Pod gets a permit. A StatefulSet always stops the old Pod first.
      guard kind == .deployment, replicas == capacity else { return nil }
      return try keepsOldPods(spec.field("strategy"), replicas: replicas) ? .blockedStrategy : nil
    case .daemonSet:
      let surge = try spec.field("updateStrategy", "rollingUpdate", "maxSurge")
      let isRolling = try spec.field("updateStrategy", "type")?.string != "OnDelete"
      let surges = surge.flatMap { Self.resolve($0, of: 1, roundingUp: true) } ?? 0 > 0
      return isRolling && surges ? .surgingDaemonSet : .onePodPerNode
    case .job, .cronJob:
      return nil
    }
  }

  /// Whether `maxUnavailable` resolves to 0, as in the Deployment controller's `ResolveFenceposts`.
  private func keepsOldPods(_ strategy: JSONNode?, replicas: Int) throws(JSONError) -> Bool {
    guard try strategy?.field("type")?.string == "RollingUpdate",
      let surge = try strategy?.field("rollingUpdate", "maxSurge"),
      let unavailable = try strategy?.field("rollingUpdate", "maxUnavailable")
    else { return false }
    // If both are 0, the controller uses a `maxUnavailable` of 1.
    return Self.resolve(surge, of: replicas, roundingUp: true) ?? 0 > 0
      && Self.resolve(unavailable, of: replicas, roundingUp: false) == 0
  }

  /// Converts a count or a percentage such as `25%` to a count. Returns `nil` if it is invalid.
  private static func resolve(_ value: JSONNode, of total: Int, roundingUp: Bool) -> Int? {
    guard let text = value.string else { return value.integer }
    guard text.hasSuffix("%"), let percent = UInt32(text.dropLast()) else { return nil }
    return (Int(percent) * total + (roundingUp ? 99 : 0)) / 100
  }
}
