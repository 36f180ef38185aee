import Coordination
import HookFacts
import PodContract

/// Finds out whether the revision that a Deployment has fallen back to fails too.
struct FallbackWatch: Sendable {
  /// How long after a crash an untried Pod, such as a hot standby, may still take over.
  private static let takeoverTime = Duration.seconds(60)

  /// When a Pod was first seen down after a crash, since the revision was last available.
  private var crashedAt: Duration?
  /// Since when no Pod has been able to run, without a break.
  private var stuckSince: Duration?

  /// Whether a Pod has crashed, and now lacks the other hook's key. If that hook has found the failure first, the
  /// container only waits in its supervisor, and never crashes again.
  private static func isHeldBackAfterCrash(_ pod: ManagedPod) -> Bool {
    pod.runs.crash != nil && pod.lacksOtherKey || pod.isWithdrawnByOtherHook
  }

  /// Returns whether the revision is neither available nor starting.
  ///
  /// - Parameter pods: Its Pods that are not terminating.
  mutating func hasFailed(
    _ pods: [ManagedPod], isAvailable: Bool, _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) -> Bool {
    // A Pod on an unready node is about to be replaced, and its status is outdated.
    guard !isAvailable, !pods.contains(where: view.isStranded) else {
      self = FallbackWatch()
      return false
    }
    // While two hooks disagree, neither revision runs.
    if !pods.isEmpty, pods.allSatisfy(\.isWithdrawnByOtherHook) { return true }
    let hasCrashedPod = pods.contains { $0.isDownAfterCrash || Self.isHeldBackAfterCrash($0) }
    if hasCrashedPod { crashedAt = crashedAt ?? view.now }
    let blocked = pods.filter { $0.isDown || $0.cannotStart || Self.isHeldBackAfterCrash($0) }
    var isStuck = pods.isEmpty || !blocked.isEmpty
    if isStuck, !pods.allSatisfy({ $0.hasHadTry || $0.isWithdrawnByOtherHook }) {
      isStuck =
        crashedAt.map { decision.hasReached($0 + Self.takeoverTime, now: view.now) } ?? false
    }
    if isStuck, blocked.count < pods.count {
      let record = try view.record(allowsCached: true)
      isStuck = pods.allSatisfy { blocked.contains($0) || record?.role(of: $0) != .holder }
    }
    stuckSince = isStuck ? stuckSince ?? view.now : nil
    guard let stuckSince else { return false }
    let since = min(stuckSince, hasCrashedPod ? crashedAt ?? stuckSince : stuckSince)
    return decision.hasReached(since + RevisionTrial.crashTime, now: view.now)
  }
}
