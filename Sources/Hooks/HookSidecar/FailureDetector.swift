import Core
import PodContract

/// Decides when a holder whose application cannot run gives way to a waiting Pod.
///
/// The supervisors show that nothing runs, but not why: an image may just be slow to arrive. The
/// webhook sees the reason in the Pod's status, and labels the Pod. Both must agree.
struct FailureDetector: Sendable {
  /// How long no guarded container must have run. The kubelet's second restart delay is 10 s.
  static let patience = Duration.seconds(15)
  /// How long a Pod that has given way stays out of the wait queue.
  static let backoff = Backoff(.seconds(30) ... .seconds(300))
  /// The backoff starts over after a turn that lasted this long, like the kubelet's.
  static let backoffResetTime = Duration.seconds(600)
  private static let interval = Duration.seconds(1)

  let effects: SidecarEffects
  let status: SidecarStatus
  let time: any TimeSource
  /// Whether another Pod waits for the lock or a permit.
  let hasWaiter: @Sendable (_ deadline: Duration) async throws -> Bool

  /// Returns when the Pod should give way, with the time for which it has been the holder.
  func waitForFailure() async throws -> Duration {
    var heldSince = time.now
    var idleSince = time.now
    while true {
      try await time.sleep(for: Self.interval)
      let now = time.now
      let isHeld = status.grant(at: now) != nil
      if !isHeld { heldSince = now }
      if !isHeld || effects.supervisors.hasRunningApplication { idleSince = now }
      guard now - idleSince >= Self.patience,
        effects.readPodInfo(.condition) == PodCondition.failing.rawValue,
        (try? await hasWaiter(now + StoreRetrier.attemptTimeout)) == true,
        !effects.supervisors.hasRunningApplication
      else { continue }
      return now - heldSince
    }
  }
}
