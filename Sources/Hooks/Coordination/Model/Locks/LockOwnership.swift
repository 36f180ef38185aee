import PodContract

/// The owner of a lock, as other clients see it.
package struct LockOwnership: Sendable, Hashable {
  /// The owner's token and Pod.
  package let record: LockRecord
  /// The remaining TTL, or nil if the lock has none. Zero if the reader cannot tell how much is left.
  package let timeLeft: Duration?
  /// Set if a witness decides when the lock ends, so that ``timeLeft`` is only an upper bound.
  var witnessedTTL: Duration?
  /// Whether the lock is free and `record` describes the first waiter instead of an owner.
  package let isWaiting: Bool
  /// Set if the lock is free, but the store grants it to nobody for now. ``isWaiting`` is then true.
  package var pauseReason: String?
  /// The caller's position in the wait queue, or nil if it is not queued.
  package let position: QueuePosition?

  package init(
    record: LockRecord, timeLeft: Duration?, isWaiting: Bool = false, position: QueuePosition? = nil
  ) {
    self.record = record
    self.timeLeft = timeLeft
    self.isWaiting = isWaiting
    self.position = position
  }

  /// Describes a lock that is free but reserved for the first waiter, whose Pod is `holder`.
  package static func waiting(_ holder: Holder?, position: QueuePosition?) -> LockOwnership {
    LockOwnership(
      record: LockRecord(token: Token(""), holder: holder), timeLeft: nil, isWaiting: true,
      position: position)
  }
}
