/// The state of a semaphore at about one moment.
package struct SemaphoreSnapshot: Sendable {
  let counts: SemaphoreCounts
  /// The permits in flight, oldest renewal first.
  package let permits: [Permit]
  /// In arrival order. A long queue is truncated.
  let waiters: [Holder]

  package init(_ counts: SemaphoreCounts, permits: [Permit], waiters: [Holder] = []) {
    self.counts = counts
    self.permits = permits
    self.waiters = waiters
  }
}
