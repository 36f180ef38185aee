/// What was seen of one lock, by those who ran under it and by what they wrote to.
///
/// All moments are on one clock.
package struct LockHistory: Sendable {
  /// The gate's point of view: somebody was let in, and ran.
  package struct Run: Sendable {
    package let holder: String
    package let from: Duration
    package let until: Duration

    package init(_ holder: String, from: Duration, until: Duration) {
      self.holder = holder
      self.from = from
      self.until = until
    }
  }

  /// The fence's point of view: a holder's word that it holds the lock, true at some moment between
  /// question and answer.
  package struct Statement: Sendable {
    package let holder: String
    package let token: UInt64
    package let asked: Duration
    package let answered: Duration

    package init(_ holder: String, token: UInt64, asked: Duration, answered: Duration) {
      self.holder = holder
      self.token = token
      self.asked = asked
      self.answered = answered
    }
  }

  /// Something written under a fencing token.
  package struct Write: Sendable, Hashable {
    package let holder: String
    package let token: UInt64

    package init(_ holder: String, token: UInt64) {
      self.holder = holder
      self.token = token
    }
  }

  /// Nobody could stop this holder, as what watches over it stood still.
  package struct Freeze: Sendable {
    package let holder: String
    package let from: Duration
    package let until: Duration

    package init(_ holder: String, from: Duration, until: Duration) {
      self.holder = holder
      self.from = from
      self.until = until
    }
  }

  package var runs: [Run] = []
  package var statements: [Statement] = []
  /// What was accepted, in that order.
  package var writes: [Write] = []
  package var freezes: [Freeze] = []
  /// From when on nothing failed any more, and somebody wanted the lock.
  package var quietFrom: Duration?

  package init() {}
}
