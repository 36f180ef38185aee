/// One who waits for a lock or a permit, in line with others: first come, first served.
package struct Waiter: Sendable, Hashable {
  /// How long a place in line lives after its waiter was last heard of.
  package static let lifetime = Duration.seconds(5)

  /// Tells the waiters of a line apart, and is the same after a restart, which then costs no place.
  /// Letters and digits.
  package let id: String
  /// What orders the line, as a store told it (``Place/arrival``); nil before its first answer.
  package var arrival: UInt64?

  package init(id: String, arrival: UInt64? = nil) {
    self.id = id
    self.arrival = arrival
  }
}

/// Where in line a waiter stands.
package struct Place: Sendable, Hashable {
  /// How many are in front.
  package let ahead: Int
  /// To be stated with the next question, so that independent servers come to the same order.
  package let arrival: UInt64

  package init(ahead: Int, arrival: UInt64) {
    self.ahead = ahead
    self.arrival = arrival
  }
}
