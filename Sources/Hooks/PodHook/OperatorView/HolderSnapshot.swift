import Coordination

/// The Pods that hold each lock or semaphore at one instant, for the status page. Comparing two
/// snapshots reveals the releases between them.
struct HolderSnapshot: Sendable {
  private struct HolderID: Hashable {
    let key: NamespacedKey
    let podUID: String
  }

  private var pods: [HolderID: (name: String, leaseEnd: Duration?)] = [:]
  /// Keys whose list of holders is incomplete.
  private var truncatedKeys: Set<NamespacedKey> = []
  private let time: Duration

  /// Snapshots that are further apart cannot tell when a release happened.
  private static let maximumGap = Duration.seconds(10)

  /// - Parameter now: The current instant on the monotonic clock.
  init(_ reports: [some KeyReport], permitLifetime: Duration, at now: Duration) {
    time = now
    for report in reports {
      let leases = report.leases(permitLifetime: permitLifetime)
      if leases.count < report.holderCount { truncatedKeys.insert(report.key) }
      for (holder, timeLeft) in leases {
        // Skip Pods without a UID: their entry also disappears when their sidecar starts.
        guard let holder, let podUID = holder.podUID else { continue }
        pods[HolderID(key: report.key, podUID: podUID)] = (
          holder.displayName, timeLeft.map { now + $0 }
        )
      }
    }
  }

  /// One event for each holder in `last` that is now gone. `seconds` is the events' Unix time.
  func releases(since last: HolderSnapshot, at seconds: Int) -> [OperatorPage.Event] {
    guard time - last.time <= Self.maximumGap else { return [] }
    return last.pods.filter { pods[$0.key] == nil && !truncatedKeys.contains($0.key.key) }.map {
      let hasExpired = $0.value.leaseEnd.map { $0 <= time } ?? false
      return OperatorPage.Event(
        kind: .released, time: seconds, pod: $0.value.name, key: $0.key.key.description,
        reason: hasExpired ? "its lease expired without renewal" : nil)
    }
  }
}
