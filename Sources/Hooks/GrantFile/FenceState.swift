/// Decides from the grant and the time what happens to a running application.
package struct FenceState {
  /// Why an application was stopped. The raw value is part of the termination message.
  package enum Reason: String, Sendable {
    case expired = "the Pod's lock or permit was lost or not renewed in time"
    case revoked = "the Pod's grant was revoked or is unreadable"
    case superseded = "the Pod's lock or permit was lost and then acquired again"
    case watchdogEnded = "the supervisor or its watchdog process was suspended or killed"
  }

  /// What the supervisor does next.
  package enum Action {
    /// Decide again when the grant changes, or at the given instant if there is one.
    case wait(until: Duration?)
    /// Send the stop signal and decide again. This is returned at most once.
    case stop
    case kill(Reason)
  }

  /// The term in which the application started.
  private let term: UInt64
  /// Set with the stop signal. A renewal cannot undo that signal, so this never moves later.
  private var killDeadline: Duration?

  package init(term: UInt64) { self.term = term }

  /// Whether the stop signal was due. The application's exit status then no longer counts.
  package var isStopping: Bool { killDeadline != nil }

  /// Decides from the current grant, or `nil` if there is none, at the instant `now`.
  package mutating func nextAction(grant: LocalGrant?, now: Duration) -> Action {
    guard let grant else { return .kill(isStopping ? .expired : .revoked) }
    guard grant.term == term else { return .kill(.superseded) }

    if let promised = killDeadline {
      let deadline = min(promised, grant.deadlines?.kill ?? promised)
      killDeadline = deadline
      return now < deadline ? .wait(until: deadline) : .kill(.expired)
    }
    guard let deadlines = grant.deadlines else { return .wait(until: nil) }
    if now < deadlines.stop { return .wait(until: deadlines.stop) }
    killDeadline = deadlines.kill
    return now < deadlines.kill ? .stop : .kill(.expired)
  }
}
