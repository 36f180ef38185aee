/// One step of a planner, or one report: a pure function from a ``KeyView`` and the rule's
/// memory to a ``Decision``. The value is that memory.
protocol KeyRule: Sendable {
  /// Decides what to do now. It is called after each change of the key, and when it asks to be.
  ///
  /// - Throws: The read of the store that the view lacks. ``RuleApplier`` then discards the changes to
  ///   the memory, adds the answer, and calls this again. So a request is sent only if a rule needs it.
  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision

  /// Notes that one of the rule's actions has succeeded.
  mutating func didPerform(_ action: KeyAction, now: Duration)

  /// Notes that the API server has refused one of the rule's actions, and returns when to decide again.
  mutating func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView)
    -> Duration?
}

extension KeyRule {
  mutating func didPerform(_ action: KeyAction, now: Duration) {}
  func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView) -> Duration? { nil }
}

/// Lets a rule decide, and performs its actions before it returns. So a planner decides its rules' order and
/// their inputs, and never touches the store or the API server itself.
protocol RuleApplier {
  mutating func apply(_ rule: inout some KeyRule) async
}

/// What a ``KeyRule`` wants done, and when it must decide again although nothing has changed.
struct Decision: Equatable {
  /// They are performed in this order.
  var actions: [KeyAction] = []
  private(set) var dueAt: Duration?

  /// Moves ``dueAt`` forward to `instant`, unless that is later or nil.
  mutating func decideAgain(at instant: Duration?) {
    if let instant { dueAt = min(dueAt ?? instant, instant) }
  }

  /// Returns whether `instant` has come. If not, the rule decides again then.
  mutating func hasReached(_ instant: Duration, now: Duration) -> Bool {
    if now < instant { decideAgain(at: instant) }
    return now >= instant
  }
}
