/// Something in a history that no lock may allow.
package struct LockFinding: Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable, CaseIterable {
    /// Two ran at once, and not because one of them was frozen.
    case twoRan
    /// A holder still said that it held the lock after the next one had said so.
    case twoHeld
    /// A holder's fencing token was not greater than that of one before it.
    case tokenDidNotGrow
    /// A holder's write was accepted after one of its successor's.
    case staleWrite
    /// Nobody got the lock although nothing failed any more.
    case lostLock
  }

  package let kind: Kind
  package let description: String

  init(_ kind: Kind, _ details: String) {
    self.kind = kind
    description = "\(kind): \(details)"
  }
}

/// How far a frozen holder may overlap with its successor.
///
/// Whoever watches over a holder gives up a margin before the lease ends, and the next holder starts
/// after that end. So a freeze does no harm that leaves enough of the margin to stop the holder in. In a
/// longer one it runs on beside its successor until the freeze is over, and for as long as it then takes
/// to stop it: nobody else on its node could. The fencing token protects others from it meanwhile.
package struct FreezeBound: Sendable {
  /// How long before the end of the lease a holder is stopped.
  package let margin: Duration
  /// How long it takes to stop a holder once what watches over it goes on.
  package let stopping: Duration

  package init(margin: Duration, stopping: Duration) {
    self.margin = margin
    self.stopping = stopping
  }

  /// Whether two may have run at once from `start` to `end`, as the first was frozen.
  func allows(_ freeze: LockHistory.Freeze, from start: Duration, until end: Duration) -> Bool {
    freeze.from + margin <= start && end <= freeze.until + stopping
  }
}
