/// Keeps distributed locks. It adds what admission, the controllers and the status commands need to
/// the operations of a holder.
package protocol LockStore: LockHolderStore, CoordinationStore {
  /// Schedules a release and returns at once, even in a cancelled task.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Returns the lock's holder, for callers that poll. It may be a few seconds out of date.
  func recentHolder(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Holder?

  /// Returns all locked keys, sorted. It scans the whole store, so use it only for diagnostics.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}

extension LockStore {
  package func recentHolder(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> Holder? {
    try await inspect(key, deadline: deadline).owner?.record.holder
  }
}

/// The result of an attempt to acquire a lock.
package enum LockAcquisition: Sendable {
  case granted(LockGrant)
  /// Another client holds the lock or is ahead in its wait queue.
  case taken(LockOwnership)
}

/// The result of an attempt to extend a lock.
package enum LockExtension: Sendable {
  case extended(LockGrant)
  /// The lock is free (nil) or has another owner. The token will never be valid again.
  case notHeld(LockOwnership?)
}

/// A granted or extended lock, as its holder sees it.
package struct LockGrant: Sendable, Hashable {
  package let token: Token
  /// A number that increases with each new holder of the key.
  package let fencingToken: UInt64
  /// The time on the store's ``TimeSource`` until which the lock is certainly held. It is
  /// counted from before the request was sent, minus clock drift.
  package let validUntil: Duration

  package init(token: Token, fencingToken: UInt64, validUntil: Duration) {
    self.token = token
    self.fencingToken = fencingToken
    self.validUntil = validUntil
  }

  /// Identifies the lock to extend.
  package struct Reference: Sendable {
    package let token: Token
    /// Nil if only the token is known. The extension then reads the fencing token.
    package let fencingToken: UInt64?

    package init(token: Token, fencingToken: UInt64? = nil) {
      self.token = token
      self.fencingToken = fencingToken
    }
  }
}

/// The owner of a lock, as other clients see it.
package struct LockOwnership: Sendable, Hashable {
  package let record: LockRecord
  /// The remaining TTL, or nil if the lock has none.
  package let timeLeft: Duration?
  /// Whether the lock is free and `record` describes the first waiter instead of an owner.
  package let isWaiting: Bool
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

/// The state of a lock at one moment.
package struct LockSnapshot: Sendable {
  /// Nil if the lock is free.
  package let owner: LockOwnership?
  /// The greatest fencing token issued so far, or 0 if none is known.
  package let fencingToken: UInt64
  /// The waiting Pods in arrival order. A long queue is truncated.
  package let waiters: [Holder]

  package init(owner: LockOwnership?, fencingToken: UInt64, waiters: [Holder] = []) {
    self.owner = owner
    self.fencingToken = fencingToken
    self.waiters = waiters
  }
}
