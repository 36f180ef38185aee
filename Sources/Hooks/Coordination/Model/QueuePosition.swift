/// A waiter's position in a wait queue.
package struct QueuePosition: Sendable, Hashable {
  /// The number of waiters ahead.
  package let ahead: Int
  /// The queue's sort key: the arrival time in microseconds on Redis, or the create revision on
  /// etcd. The waiter sends it with its next request, so that independent servers agree on the
  /// order.
  package let arrival: UInt64

  package init(ahead: Int, arrival: UInt64) {
    self.ahead = ahead
    self.arrival = arrival
  }
}
