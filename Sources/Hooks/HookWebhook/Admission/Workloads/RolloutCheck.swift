import JSON

/// Decides whether a workload can roll out although only a limited number of its Pods can be Ready.
///
/// A Pod without the lock or a permit is refused or stays unready, and workload controllers replace
/// old Pods only as new ones become Ready. ``RolloutRule`` solves that for most Deployments. None of this applies with `standby: ready`.
struct RolloutCheck {
  /// Why a rollout cannot finish, or cannot fail.
  enum Problem: Hashable {
    /// The Deployment stops no old Pod until a new one is Ready, which needs an old one to stop.
    case blockedStrategy
    /// The Deployment's only Pod is replaced by a rolling update that stops it first. That can
    /// finish, but the Deployment counts as available without any Pod.
    case singleReplica
    /// Like `singleReplica`, but the new Pod is created while the old one runs.
    case surgingSingleReplica
    case tooManyReplicas(Int)
    /// The DaemonSet has too many Pods if it runs on more nodes than the capacity.
    case onePodPerNode
    /// Like `blockedStrategy`, once the DaemonSet runs on as many nodes as the capacity.
    case surgingDaemonSet
  }

  /// How many Pods of one key can be Ready: 1 for a lock, or the number of permits.
  let capacity: Int

  /// - Parameters:
  ///   - spec: The workload's `spec`, with the API server's defaults.
  ///   - strategy: That of a Deployment.
  /// - Returns: `nil` if the workload can roll out, or has values that the API server will reject.
  func problem(of kind: WorkloadKind, spec: JSONNode, strategy: JSONValue?) throws(JSONError)
    -> Problem?
  {
    switch kind {
    case .deployment, .statefulSet:
      let replicas = try spec.field("replicas")?.integer ?? 1
      if replicas > capacity { return .tooManyReplicas(replicas) }
      // With fewer replicas a surge Pod gets a permit. A StatefulSet always stops the old Pod first.
      guard kind == .deployment, replicas == capacity, strategy?["type"] == "RollingUpdate"
      else { return nil }
      return problem(ofRollingUpdate: strategy?["rollingUpdate"])
    case .daemonSet:
      let surge = try spec.field("updateStrategy", "rollingUpdate", "maxSurge").map(JSONValue.init)
      let isRolling = try spec.field("updateStrategy", "type")?.string != "OnDelete"
      let surges = surge.flatMap { Self.resolve($0, of: 1, roundingUp: true) } ?? 0 > 0
      return isRolling && surges ? .surgingDaemonSet : .onePodPerNode
    case .job, .cronJob:
      return nil
    }
  }

  /// Resolves the limits as the Deployment controller's `ResolveFenceposts` does.
  private func problem(ofRollingUpdate limits: JSONValue?) -> Problem? {
    func limit(_ name: String, of total: Int, roundingUp: Bool) -> Int? {
      guard let value = limits?[name] else {
        return Self.scale(percent: 25, of: total, roundingUp: roundingUp)
      }
      return Self.resolve(value, of: total, roundingUp: roundingUp).flatMap { $0 < 0 ? nil : $0 }
    }
    guard let surge = limit("maxSurge", of: capacity, roundingUp: true),
      let unavailable = limit("maxUnavailable", of: capacity, roundingUp: false)
    else { return nil }
    if surge > 0, unavailable == 0 { return .blockedStrategy }
    guard capacity == 1 else { return nil }
    if surge > 0 { return .surgingSingleReplica }
    // Two zeros are invalid. If a percentage only rounds to 0, the controller uses 1.
    return limit("maxUnavailable", of: 1, roundingUp: true) == 0 ? nil : .singleReplica
  }

  /// Converts a count or a percentage such as `25%` to a count. Returns `nil` if it is invalid.
  private static func resolve(_ value: JSONValue, of total: Int, roundingUp: Bool) -> Int? {
    guard let text = value.string else { return value.integer }
    guard text.hasSuffix("%"), let percent = UInt32(text.dropLast()) else { return nil }
    return scale(percent: Int(percent), of: total, roundingUp: roundingUp)
  }

  private static func scale(percent: Int, of total: Int, roundingUp: Bool) -> Int {
    (percent * total + (roundingUp ? 99 : 0)) / 100
  }
}
