/// What a ``StateChange`` needs to know about its storage.
package struct ChangeContext: Sendable {
  /// The time on the store's `TimeSource`.
  let now: Duration
  /// The time of day.
  var unixMilliseconds = 0
  /// The highest version that the storage is known to have reached, or 0 if it has no versions.
  var version: UInt64 = 0
  /// How long an entry of the wait queue lives without a renewal.
  var waiterLifetime = Waiter.lifetime
  /// How long such an entry lives while something is free, if the storage must save writes. Entries
  /// are then rewritten only after a third of their lifetime.
  var livenessCheckTimeout: Duration?
  var maximumWaiters = Int.max
  var maximumPermits = Int.max
  /// The number of reclaimed permits that a semaphore remembers.
  var maximumTombstones = 1000
  /// The storage's recent outages, as this process saw them.
  var outages: [Outage] = []
}
