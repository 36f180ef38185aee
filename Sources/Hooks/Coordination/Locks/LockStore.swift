/// Keeps the distributed locks that the admission webhook and the Pods' sidecars take, in the
/// store. Locks have TTLs, fencing tokens and wait queues.
///
/// Every call takes a deadline on the store's ``MonotonicTime`` and returns or throws by then. A
/// lock that a failed call may have taken is released in the background. A lock that is already
/// taken is a result, whereas an unavailable store is an error.
package protocol LockStore: CoordinationStore {
  /// Acquires the lock if it is free and no earlier waiter is queued.
  ///
  /// - Parameters:
  ///   - key: The lock.
  ///   - holder: With a `podUID`, the lock is bound to that Pod at once. Without one it is a claim:
  ///     the webhook takes it before the Pod has a UID, and the first sidecar that presents the
  ///     token binds it to its Pod.
  ///   - ttl: How long the lock lives without an extension.
  ///   - waiter: Joins the wait queue, or renews its entry for ``Waiter/lifetime``. Acquiring the
  ///     lock removes the entry. With nil, the caller does not queue and ranks behind all waiters.
  ///   - deadline: When the call fails at the latest.
  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition

  /// Removes a waiter from the wait queue.
  func leaveWaitQueue(_ key: NamespacedKey, _ waiter: Waiter, deadline: Duration)
    async throws(StoreError)

  /// Calls `onWakeup` when the lock may be available to this waiter, until the task is cancelled.
  ///
  /// A release just before this call also causes a wakeup. Wakeups can be spurious, and are lost if
  /// a connection fails, so waiters must also poll.
  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void) async

  /// Renews a lock and, if it is an unbound claim, binds it to `holder.podUID`, atomically.
  ///
  /// After a restart `lease` has only the token. Later it also has the last fencing token.
  func extend(
    _ key: NamespacedKey, _ lease: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension

  /// Writes the start record, which says that a Pod's application is about to start under this
  /// lock.
  ///
  /// The record outlives the lock, so a sidecar that restarts after the lock has expired knows that
  /// the application kept running.
  ///
  /// - Returns: False if the lock is not held by this token and Pod.
  func writeStartRecord(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool

  /// Deletes a Pod's start record.
  func deleteStartRecord(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)

  /// Releases the lock if it has this token and is unbound or bound to this Pod.
  ///
  /// - Returns: False if there was nothing to release.
  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool

  /// Schedules ``release(_:token:podUID:deadline:)`` and returns at once, even in a cancelled task.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Reads a lock, and the start record of `podUID` if given, without changing anything.
  func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot

  /// Returns the lock's holder, for callers that poll. It may be a few seconds out of date.
  func recentHolder(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Holder?

  /// Returns all locked keys, sorted. It scans the whole store, so use it only for diagnostics.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}

extension LockStore {
  package func recentHolder(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> Holder? {
    try await inspect(key, podUID: nil, deadline: deadline).owner?.record.holder
  }

  /// Acquires the lock without joining its wait queue.
  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(key, as: holder, ttl: ttl, waiter: nil, deadline: deadline)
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
  /// The time on the store's ``MonotonicTime`` until which the lock is certainly held. It is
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
    /// Whether the application was started, in which case the extension also renews the start
    /// record.
    package let hasStartRecord: Bool

    package init(token: Token, fencingToken: UInt64? = nil, hasStartRecord: Bool = false) {
      self.token = token
      self.fencingToken = fencingToken
      self.hasStartRecord = hasStartRecord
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
  /// Whether the Pod named in the request has a start record.
  package let hasStartRecord: Bool
  /// The waiting Pods in arrival order. A long queue is truncated.
  package let waiters: [Holder]

  package init(
    owner: LockOwnership?, fencingToken: UInt64, hasStartRecord: Bool, waiters: [Holder] = []
  ) {
    self.owner = owner
    self.fencingToken = fencingToken
    self.hasStartRecord = hasStartRecord
    self.waiters = waiters
  }
}
