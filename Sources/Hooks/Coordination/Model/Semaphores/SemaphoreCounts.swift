/// The length, usage and cumulative counters of one semaphore.
package struct SemaphoreCounts: Sendable, Hashable {
  /// The most recently requested length, or nil if there has been none.
  package let length: Int?
  /// The number of free permits.
  package let free: Int
  /// The number of permits that have a holder, whether alive or stale.
  package let inFlight: Int
  /// The number of in-flight permits that the next reconciliation will reclaim.
  package let stale: Int
  /// The number of waiters.
  package let waiting: Int
  /// The permit with the oldest renewal.
  package let oldest: Permit?
  /// The total number of permits reclaimed from stale holders.
  package let reclaimed: Int
  /// The total number of reclaimed holders that turned out to be alive.
  package let lost: Int
  /// The total `overLength` time of those holders.
  package let overLength: Duration

  package init(
    length: Int?, free: Int, inFlight: Int, stale: Int, waiting: Int = 0, oldest: Permit?,
    reclaimed: Int, lost: Int, overLength: Duration
  ) {
    self.length = length
    self.free = free
    self.inFlight = inFlight
    self.stale = stale
    self.waiting = waiting
    self.oldest = oldest
    self.reclaimed = reclaimed
    self.lost = lost
    self.overLength = overLength
  }
}
