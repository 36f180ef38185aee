/// Where locks live.
///
/// Every call takes a deadline on the store's ``MonotonicTime`` and ends before it, with an answer
/// or with an error; what a call that fails may have taken is given back in the background, on a
/// deadline of its own. "Taken" and "unavailable" are different answers: the first is a result, the
/// second an error.
package protocol LockStore: CoordinationStore {
  /// Takes the lock if it is free and nobody in front waits for it.
  ///
  /// - Parameters:
  ///   - holder: with a `podUID` the lock is bound to that Pod at once, without one it is a claim
  ///     that the first sidecar with the token may bind.
  ///   - ttl: how long the lock lives without an extension.
  ///   - waiter: who joins the line with this call, or keeps a place there for ``Waiter/lifetime``;
  ///     the lock ends the waiting. Nil: somebody who does not wait, and is behind all who do.
  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition

  /// Gives a place in line up.
  func leaveLine(_ key: NamespacedKey, _ waiter: Waiter, deadline: Duration)
    async throws(StoreError)

  /// Calls `onTurn` when the lock may have become this waiter's to take, until the task is cancelled.
  /// A hint that can fail to come: who waits asks now and then anyway.
  func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void) async

  /// Renews a lock and, if it is an unbound claim, binds it to `holder.podUID`, in one atomic step.
  ///
  /// - Parameter lease: what is known of the lock: only its token after a start, the last lease
  ///   later on.
  func extend(
    _ key: NamespacedKey, _ lease: LockLease.Known, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension

  /// Records that the application of a Pod is about to start under this lock. The record outlives
  /// the lock, so that a sidecar which comes back too late knows that the application ran on.
  /// - Returns: false if the lock is not held by this token and Pod.
  func recordOpened(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool

  /// Deletes what ``recordOpened(_:token:podUID:deadline:)`` wrote.
  func forgetOpened(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)

  /// Gives the lock up. Only the lock with this token, and bound to this Pod or, without a UID, not
  /// bound at all, is touched.
  /// - Returns: false if there was nothing to give up.
  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool

  /// Releases in the background, as ``release(_:token:podUID:deadline:)`` does. Never waits, also
  /// works in a cancelled task.
  func giveBack(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Reads a lock without changing anything.
  /// - Parameter podUID: whose record of having opened is looked up.
  func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot

  /// All keys that are locked now, sorted. Walks over the whole store: for people, not for rules.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}

extension LockStore {
  /// Takes the lock for somebody who does not wait for it.
  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(key, as: holder, ttl: ttl, waiter: nil, deadline: deadline)
  }
}

package enum LockAcquisition: Sendable {
  case granted(LockLease)
  /// Another holds it, or waits for it in front.
  case taken(LockOwnership)
}

package enum LockExtension: Sendable {
  case extended(LockLease)
  /// The lock is not ours: free (nil) or another's. Final for this token.
  case notHeld(LockOwnership?)
}

/// A lock as its holder knows it.
package struct LockLease: Sendable, Hashable {
  package let token: Token
  /// Grows from holder to holder of a key.
  package let fencingToken: UInt64
  /// Until when the lock is certainly ours, on the store's ``MonotonicTime``: counted from before
  /// the request was sent, less drift.
  package let validUntil: Duration

  package init(token: Token, fencingToken: UInt64, validUntil: Duration) {
    self.token = token
    self.fencingToken = fencingToken
    self.validUntil = validUntil
  }

  /// What a holder knows before it extends.
  package struct Known: Sendable {
    package let token: Token
    /// Nil when only the token is known: the extension then finds the fencing token out.
    package let fencingToken: UInt64?
    /// Whether the application was let in, so that the record of it is kept alive.
    package let isOpened: Bool

    package init(token: Token, fencingToken: UInt64? = nil, isOpened: Bool = false) {
      self.token = token
      self.fencingToken = fencingToken
      self.isOpened = isOpened
    }
  }
}

/// Who holds a lock, as others see it.
package struct LockOwnership: Sendable, Hashable {
  package let record: LockRecord
  /// Nil if the lock has no time to live.
  package let timeLeft: Duration?
  /// The lock is free, and this is who waits for it in front of who asks.
  package let isWaiting: Bool
  /// Where in line stands who asks; nil: not in line.
  package let place: Place?

  package init(
    record: LockRecord, timeLeft: Duration?, isWaiting: Bool = false, place: Place? = nil
  ) {
    self.record = record
    self.timeLeft = timeLeft
    self.isWaiting = isWaiting
    self.place = place
  }

  /// The first of a line, as others see it while the lock is free.
  package static func waiting(_ holder: Holder?, place: Place?) -> LockOwnership {
    LockOwnership(
      record: LockRecord(token: Token(""), holder: holder), timeLeft: nil, isWaiting: true,
      place: place)
  }
}

package struct LockSnapshot: Sendable {
  /// Nil: free.
  package let owner: LockOwnership?
  /// The greatest fencing token given so far; 0 if none is known.
  package let fencingToken: UInt64
  /// Whether the Pod that was asked about had its application started.
  package let isOpened: Bool
  /// Who waits for the lock, the first first: the beginning of a long line.
  package let line: [Holder]

  package init(
    owner: LockOwnership?, fencingToken: UInt64, isOpened: Bool, line: [Holder] = []
  ) {
    self.owner = owner
    self.fencingToken = fencingToken
    self.isOpened = isOpened
    self.line = line
  }
}
