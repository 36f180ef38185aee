import Coordination
import Core
import PodContract

/// The state of a Pod's lock or permit, which its sidecar reports to probes and to the application.
///
/// Expiry is evaluated on each read. A sidecar that was frozen therefore reports an expired lock as
/// lost even before its renewal loop runs again.
final class SidecarStatus: Sendable {
  /// A held lock or permit. Instants are on the sidecar's `TimeSource`.
  struct Grant: Sendable, Hashable {
    var fencingToken: UInt64?
    /// When the store may expire it; `nil` until that has been confirmed.
    var validUntil: Duration?
    /// When the sidecar stops reporting it as held; `nil` for permits, which fail open.
    var giveUpAt: Duration?

    fileprivate func isValid(at now: Duration) -> Bool { giveUpAt.map { now < $0 } ?? true }
  }

  private struct State: Sendable {
    var grant: Grant?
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
  /// Whether the sidecar has received SIGTERM.
  var isShuttingDown: Bool { state.current.isShuttingDown }

  /// The current grant, or `nil` if nothing is held at `now`.
  func grant(at now: Duration) -> Grant? {
    guard let grant = state.current.grant, grant.isValid(at: now) else { return nil }
    return grant
  }

  /// Waits until ``grant(at:)`` has a grant for this instant, other than `last`.
  func waitForGrant(validAt now: Duration, after last: Grant?) async throws {
    try await state.first { $0.grant != last && $0.grant?.isValid(at: now) == true ? () : nil }
  }

  /// - Parameter token: `nil` if a restarted sidecar does not know its token yet.
  func hold(_ token: Token?, _ grant: Grant) {
    state.update {
      $0.grant = grant
      $0.lastToken = token
      $0.waitReason = nil
    }
  }

  /// Notes a grant that must be released even if the application never starts under it.
  func didReceive(_ token: Token) { state.update { $0.lastToken = token } }

  func clear() { state.update { $0.grant = nil } }

  func openGate() { state.update { $0.isGateOpen = true } }

  /// Ends all calls of `waitForGate()`, which would otherwise delay the shutdown.
  func beginShutdown() { state.update { $0.isShuttingDown = true } }

  /// Waits until the gate is open and a grant is held, or until the shutdown begins.
  func waitForGate() async throws {
    _ = try await state.first { $0.isShuttingDown || $0.isGateOpen && $0.grant != nil ? true : nil }
  }

  /// - Returns: Whether the reason changed.
  func setWaitReason(_ reason: String) -> Bool {
    state.update { state in
      defer { state.waitReason = reason }
      return state.waitReason != reason
    }
  }
}
