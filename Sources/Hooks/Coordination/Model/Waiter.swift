/// A Pod's sidecar in the first-come, first-served wait queue of a lock or a semaphore.
package struct Waiter: Sendable, Hashable, Codable {
  /// How long a waiter stays in the queue without renewing its entry.
  package static let lifetime = Duration.seconds(5)

  /// An alphanumeric ID that is unique in the queue. It is stable across restarts, so a restarted
  /// waiter keeps its position.
  package let id: String
  /// The ``QueuePosition/arrival`` that the store last returned, or nil before that. An earlier one
  /// moves the waiter forward, except in etcd.
  package var arrival: UInt64?
  /// True in a request that follows a wakeup, which an older cache must not answer. Otherwise nil.
  package var wasWoken: Bool?

  package init(id: String, arrival: UInt64? = nil) {
    self.id = id
    self.arrival = arrival
  }
}
