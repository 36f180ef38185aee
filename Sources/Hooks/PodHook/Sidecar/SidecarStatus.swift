import Coordination
import Core

/// The state of a Pod's lock or permit, which its sidecar reports to probes and to the application.
///
/// Expiry is evaluated on each read. A sidecar that was frozen therefore reports an expired lock as
/// lost even before its renewal loop runs again.
final class SidecarStatus: Sendable {
  /// A held lock or permit. Instants are on the sidecar's `MonotonicTime`.
  struct Lease: Sendable, Hashable {
    var fencingToken: UInt64?
    /// When the store may expire it; `nil` until that has been confirmed.
    var validUntil: Duration?
    /// When the sidecar stops reporting it as held; `nil` for permits, which fail open.
    var giveUpAt: Duration?
  }

  private struct State: Sendable {
    var lease: Lease?
    var lastToken: Token?
    var isGateOpen = false
    var waitReason: String?
    var isShuttingDown = false
  }

  private let state = Observed(State())

  /// The most recently held token. It survives `clear()`, because the release needs it.
  var lastToken: Token? { state.current.lastToken }
  /// Whether the startup probe may succeed, which lets the application start.
  var isGateOpen: Bool { state.current.isGateOpen }
  /// Why the sidecar is in the wait queue; `nil` if it is not.
  var waitReason: String? { state.current.waitReason }

  /// The current lease, or `nil` if nothing is held at `now`.
  func lease(at now: Duration) -> Lease? {
    guard let lease = state.current.lease else { return nil }
    if let giveUpAt = lease.giveUpAt, now >= giveUpAt { return nil }
    return lease
  }

  /// - Parameter token: `nil` if a restarted sidecar does not know its token yet.
  func hold(_ token: Token?, _ lease: Lease) {
    state.update {
      $0.lease = lease
      $0.lastToken = token
      $0.waitReason = nil
    }
  }

  func clear() { state.update { $0.lease = nil } }

  func openGate() { state.update { $0.isGateOpen = true } }

  /// Ends all calls of `waitForGate()`, which would otherwise delay the shutdown.
  func beginShutdown() { state.update { $0.isShuttingDown = true } }

  /// Waits until the gate is open and a lease is held, or until the shutdown begins.
  func waitForGate() async throws {
    _ = try await state.first { $0.isShuttingDown || $0.isGateOpen && $0.lease != nil ? true : nil }
  }

  /// - Returns: Whether the reason changed.
  func setWaitReason(_ reason: String) -> Bool {
    state.update { state in
      defer { state.waitReason = reason }
      return state.waitReason != reason
    }
  }
}
