import PodContract

/// The state of one lock: its owner and its wait queue. `LockStore` describes the operations.
package struct LockState: KeyState {
  struct Owner: Sendable, Equatable, Codable {
    let token: Token
    var holder: Holder
    var renewal: Renewal
    /// The IDs of the service account tokens that may renew the lock directly, the newest last.
    var credentialIDs: [String]?

    init(token: Token, holder: Holder, renewal: Renewal, earlierIDs: [String]? = nil) {
      self.token = token
      self.holder = holder
      self.renewal = renewal
      credentialIDs = self.holder.takeCredentialIDs(after: earlierIDs, limit: 4)
    }
  }

  /// Nil if the lock is free. It may have expired.
  var owner: Owner?
  /// The last fencing token that was issued.
  private(set) var fencingToken: UInt64 = 0
  var waitQueue = WaitQueueState()

  package init() {}

  package var nextInQueue: [String]? { owner == nil ? Array(waitQueue.ids.prefix(1)) : nil }

  var isEmpty: Bool { owner == nil && waitQueue.ids.isEmpty }

  /// Every change starts with this. Processes can disagree about whether an owner has expired, so
  /// one that says so must also store it.
  mutating func removeExpired(now: Duration) {
    if let owner, owner.renewal.expiresAt <= now { self.owner = nil }
    waitQueue.removeExpired(now: now)
  }

  /// Acquires the lock with `token`. A repeated call has the same result.
  mutating func acquire(
    with token: Token, as holder: Holder, ttl: Duration, waiter: Waiter?, validUntil: Duration,
    _ context: ChangeContext
  ) -> LockAcquisition {
    let now = context.now
    removeExpired(now: now)
    if owner?.token != token {
      let position = waiter.map { waitQueue.join($0, holder, context) }
      if let owner = ownership(now: now, position: position) { return .taken(owner) }
      if let first = waitQueue.waitingPods(now: now).first, position?.ahead != 0 {
        return .taken(.waiting(first, position: position))
      }
      if let waiter { waitQueue.leave(waiter) }
      // The version keeps tokens increasing if the state is deleted and created again.
      fencingToken = max(min(fencingToken, .max - 1) + 1, context.version)
      owner = Owner(token: token, holder: holder, renewal: Renewal(ttl: ttl, context))
    }
    return .granted(LockGrant(token: token, fencingToken: fencingToken, validUntil: validUntil))
  }

  mutating func extend(
    _ token: Token, as holder: Holder, ttl: Duration, validUntil: Duration, _ context: ChangeContext
  ) -> LockExtension {
    let now = context.now
    removeExpired(now: now)
    guard isOwned(by: token, podUID: holder.podUID) else { return .notHeld(ownership(now: now)) }
    owner = Owner(
      token: token, holder: holder, renewal: Renewal(ttl: ttl, context),
      earlierIDs: owner?.credentialIDs)
    return .extended(LockGrant(token: token, fencingToken: fencingToken, validUntil: validUntil))
  }

  mutating func release(_ token: Token, podUID: String?, now: Duration) -> Bool {
    removeExpired(now: now)
    guard isOwned(by: token, podUID: podUID) else { return false }
    owner = nil
    return true
  }

  func snapshot(now: Duration) -> LockSnapshot {
    LockSnapshot(
      owner: ownership(now: now), fencingToken: fencingToken,
      waiters: waitQueue.waitingPods(now: now))
  }

  /// Returns nil if the lock is free or has expired.
  func ownership(now: Duration, position: QueuePosition? = nil) -> LockOwnership? {
    guard let owner, owner.renewal.expiresAt > now else { return nil }
    return LockOwnership(
      record: LockRecord(token: owner.token, holder: owner.holder),
      timeLeft: owner.renewal.expiresAt - now, position: position)
  }

  /// Whether the lock has this token and belongs to this Pod or to no Pod yet.
  private func isOwned(by token: Token, podUID: String?) -> Bool {
    owner.map { $0.token == token && $0.holder.isAvailable(to: podUID) } ?? false
  }
}
