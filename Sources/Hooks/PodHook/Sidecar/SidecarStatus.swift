import Coordination
import Synchronization

/// The state of a Pod's lock or permit, which its sidecar reports to probes and to the application.
///
/// Expiry is evaluated on each read. A sidecar that was frozen therefore reports an expired lock as
/// lost even before its renewal loop runs again.
final class SidecarStatus: Sendable {
  /// A held lock or permit. Instants are on the sidecar's `MonotonicTime`.
  struct Lease: Sendable, Hashable {
    var fencingToken: UInt64?
    /// When Redis or etcd may expire it; `nil` until that has been confirmed.
    var validUntil: Duration?
    /// When the sidecar stops reporting it as held; `nil` for permits, which fail open.
    var giveUpAt: Duration?
  }

  private struct State {
    var lease: Lease?
    var lastToken: Token?
    var isGateOpen = false
    var waitReason: String?
  }

  private let state = Mutex(State())

  /// The most recently held token. It survives `clear()`, because the release needs it.
  var lastToken: Token? { state.withLock { $0.lastToken } }
  /// Whether the startup probe may succeed, which lets the application start.
  var isGateOpen: Bool { state.withLock { $0.isGateOpen } }
  /// Why the sidecar is in the wait queue; `nil` if it is not.
  var waitReason: String? { state.withLock { $0.waitReason } }

  /// The current lease, or `nil` if nothing is held at `now`.
  func lease(at now: Duration) -> Lease? {
    guard let lease = state.withLock({ $0.lease }) else { return nil }
    if let giveUpAt = lease.giveUpAt, now >= giveUpAt { return nil }
    return lease
  }

  /// - Parameter token: `nil` if a restarted sidecar does not know its token yet.
  func hold(_ token: Token?, _ lease: Lease) {
    state.withLock {
      $0.lease = lease
      $0.lastToken = token
      $0.waitReason = nil
    }
  }

  func clear() { state.withLock { $0.lease = nil } }

  func openGate() { state.withLock { $0.isGateOpen = true } }

  /// - Returns: Whether the reason changed.
  func setWaitReason(_ reason: String) -> Bool {
    state.withLock { state in
      defer { state.waitReason = reason }
      return state.waitReason != reason
    }
  }
}
