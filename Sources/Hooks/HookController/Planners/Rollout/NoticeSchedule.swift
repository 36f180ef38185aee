import Coordination

/// Keeps the notices in the store from which the next leader learns what has failed.
struct NoticeSchedule: Sendable {
  private static let retryInterval = Duration.seconds(1)
  private static let renewalInterval = Duration.seconds(300)

  private var dueAt: [Notice: Duration] = [:]

  /// Posts or renews a notice if that is due.
  mutating func keep(_ notice: Notice, now: Duration, _ decision: inout Decision) {
    guard decision.hasReached(dueAt[notice] ?? .zero, now: now) else { return }
    decision.actions.append(.post(notice))
    dueAt[notice] = now + Self.retryInterval
    decision.decideAgain(at: dueAt[notice])
  }

  mutating func didPost(_ notice: Notice, now: Duration) {
    if dueAt[notice] != nil { dueAt[notice] = now + Self.renewalInterval }
  }
}
