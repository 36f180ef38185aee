/// A safety or liveness violation in a lock history.
package struct LockViolation: Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable, CaseIterable {
    /// Two holders ran at once, and no freeze explains it.
    case twoRan
    /// A holder reported holding the lock after its successor had.
    case twoHeld
    /// A holder's fencing token was not greater than that of one before it.
    case tokenDidNotGrow
    /// A holder's write was accepted after one of its successor's.
    case staleWrite
    /// No contender acquired the lock after the faults had ended.
    case lostLock
  }

  package let kind: Kind
  package let description: String

  init(_ kind: Kind, _ details: String) {
    self.kind = kind
    description = "\(kind): \(details)"
  }
}

/// How long a frozen holder may overlap with its successor.
///
/// A sidecar gives up one margin before the lease expires, and the successor starts after expiry. A
/// freeze is harmless if it leaves enough of the margin to stop the application. After a longer
/// freeze, the application overlaps with its successor until the sidecar resumes and stops it. Only
/// the fencing token protects resources during that time.
package struct FreezeBound: Sendable {
  /// How long before the end of the lease a holder is stopped.
  package let margin: Duration
  /// How long a resumed sidecar needs to stop the application.
  package let stopping: Duration

  package init(margin: Duration, stopping: Duration) {
    self.margin = margin
    self.stopping = stopping
  }

  /// Whether the freeze justifies an overlap from `start` to `end`.
  func allows(_ freeze: LockHistory.Freeze, from start: Duration, until end: Duration) -> Bool {
    freeze.from + margin <= start && end <= freeze.until + stopping
  }
}
