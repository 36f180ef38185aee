import Core
import PodContract

/// Decides when a holder whose application cannot run gives way to a waiting Pod.
///
/// The supervisors show that nothing runs, but not why: an image may just be slow to arrive. The
/// webhook sees the reason in the Pod's status, and labels the Pod. Both must agree.
struct FailureDetector: Sendable {
  /// What other Pods want of the lock or semaphore.
  enum Demand {
    /// A Pod is in the wait queue.
    case awaited
    /// A Pod holds the lock or a permit, and nobody waits.
    case taken
    case unused
  }

  /// How long no guarded container must have run. The kubelet's second restart delay is 10 s.
  static let failureTimeout = Duration.seconds(15)
  /// How long a Pod that has given way stays out of the wait queue.
  static let backoff = Backoff(.seconds(30) ... .seconds(300))
  /// The backoff starts over after a turn that lasted this long, like the kubelet's.
  static let backoffResetTime = Duration.seconds(600)
  private static let interval = Duration.seconds(1)
  private static let pausedInterval = Duration.seconds(5)

  let effects: SidecarEffects
  let status: SidecarStatus
  let time: any TimeSource
  let demand: @Sendable (_ deadline: Duration) async throws -> Demand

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
      guard now - idleSince >= Self.failureTimeout,
        effects.readPodInfo(.condition) == PodCondition.failing.rawValue,
        (try? await demand(now + StoreRetrier.attemptTimeout)) == .awaited,
        !effects.supervisors.hasRunningApplication
      else { continue }
      return now - heldSince
    }
  }

  /// Waits after giving way. Returns early if the key is unused, as when the waiter was dead.
  func pause(for duration: Duration) async throws {
    let end = time.now + duration
    while true {
      try await time.sleep(until: min(end, time.now + Self.pausedInterval))
      if time.now >= end { return }
      if (try? await demand(time.now + StoreRetrier.attemptTimeout)) == .unused { return }
    }
  }
}
