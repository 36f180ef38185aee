package import PodContract

/// The state of one lock: its owner and its wait queue. `LockStore` describes the operations.
package struct LockState: KeyState {
  struct Owner: Sendable, Equatable, Codable {
    let token: Token
    var holder: Holder
    var renewal: Renewal
    /// The IDs of the service account tokens that may renew the lock directly, the newest last.
    var credentialIDs: [String]?
    var witness: WitnessRecord?
    /// True once the Pod is gone or past its deletion deadline. It then gets no promises.
    var isRevoked: Bool?
    var forecast: FailoverForecast?

    /// - Parameter earlier: The same owner before this renewal, which never changes the witness.
    init(token: Token, holder: Holder, renewal: Renewal, earlier: Owner? = nil) {
      self.token = token
      self.holder = holder
      self.renewal = renewal
      credentialIDs = self.holder.takeCredentialIDs(after: earlier?.credentialIDs, limit: 4)
      witness = earlier?.witness
      self.holder.firstGrantID = nil
      isRevoked = earlier?.isRevoked
    }

    /// How long the lock lasts after its renewal. Only its witness knows whether it ends earlier.
    var lifetime: Duration { max(renewal.ttl, witness?.tolerance ?? .zero) }
    var expiresAt: Duration { renewal.at.observedAt + lifetime }
    var record: LockRecord { LockRecord(token: token, holder: holder) }

    /// Nil unless there is one for the last renewal.
    var currentForecast: FailoverForecast? { forecast?.renewalID == renewal.at.id ? forecast : nil }

    /// Describes the owner with the time until the lock is expected to be free, for messages.
    func ownership(now: Duration, unixMilliseconds: Int, position: QueuePosition? = nil)
      -> LockOwnership
    {
      let timeLeft = currentForecast?.timeLeft(at: unixMilliseconds) ?? max(expiresAt - now, .zero)
      var ownership = LockOwnership(record: record, timeLeft: timeLeft, position: position)
      if currentForecast == nil, timeLeft > renewal.ttl { ownership.witnessedTTL = renewal.ttl }
      return ownership
    }

    /// Changes the witness. That counts as a renewal, because no other process knows what the
    /// previous one has promised.
    mutating func setWitness(_ new: WitnessRecord?, _ context: ChangeContext) {
      guard new != nil || witness != nil else { return }
      witness = new
      renewal.at = Timestamp(context)
    }
  }

  /// Nil if the lock is free. It may have expired.
  var owner: Owner?
  /// The last fencing token that was issued.
  private(set) var fencingToken: UInt64 = 0
  /// See ``Holder/lastHolderID(of:token:)``.
  private var lastHolderID: String?
  var waitQueue = WaitQueueState()

  package init() {}

  package var nextInQueue: [String]? { owner == nil ? Array(waitQueue.ids.prefix(1)) : nil }

  var isEmpty: Bool { owner == nil && waitQueue.ids.isEmpty }

  /// Every change starts with this. Processes can disagree about whether an owner has expired, so
  /// one that says so must also store it.
  mutating func removeExpired(now: Duration) {
    if let owner, owner.expiresAt <= now { self.owner = nil }
    waitQueue.removeExpired(now: now)
  }

  /// Acquires the lock with `token`. A repeated call has the same result.
  mutating func acquire(
    _ key: NamespacedKey, with token: Token, as holder: Holder, ttl: Duration, waiter: Waiter?,
    validUntil: Duration, _ context: ChangeContext
  ) -> LockAcquisition {
    let now = context.now
    removeExpired(now: now)
    if owner?.token != token {
      if let id = holder.firstGrantID, id != lastHolderID { return .outdated }
      let position = waiter.map { waitQueue.join($0, holder, context) }
      if let owner {
        return .taken(
          owner.ownership(now: now, unixMilliseconds: context.unixMilliseconds, position: position))
      }
      if let first = waitQueue.waitingPods(now: now).first, position?.ahead != 0 {
        return .taken(.waiting(first, position: position))
      }
      if let waiter { waitQueue.leave(waiter) }
      // The version keeps tokens increasing if the state is deleted and created again, or restored.
      fencingToken = max(min(fencingToken, .max - 1) + 1, context.version)
      owner = Owner(token: token, holder: holder, renewal: Renewal(ttl: ttl, context))
      lastHolderID = holder.lastHolderID(of: key, token: token)
    }
    return .granted(grant(token, validUntil: validUntil))
  }

  mutating func renew(
    _ token: Token, as holder: Holder, ttl: Duration, validUntil: Duration, _ context: ChangeContext
  ) -> LockRenewal {
    let now = context.now
    removeExpired(now: now)
    guard isOwned(by: token, podUID: holder.podUID) else { return .notHeld(ownership(now: now)) }
    owner = Owner(token: token, holder: holder, renewal: Renewal(ttl: ttl, context), earlier: owner)
    return .renewed(grant(token, validUntil: validUntil))
  }

  /// Replaces the witness, if the lock is this Pod's and `renewalID` is still its last renewal. So a
  /// request that arrives late cannot undo a later one.
  ///
  /// A revoked lock gets no witness, and neither does one that would not last longer with it.
  ///
  /// - Returns: The owner after the change, or nil if the condition does not hold.
  mutating func bind(
    _ witness: WitnessRecord?, podUID: String, after renewalID: String, _ context: ChangeContext
  ) -> Owner? {
    removeExpired(now: context.now)
    guard let old = owner, old.holder.podUID == podUID, old.renewal.at.id == renewalID else {
      return nil
    }
    let isUseful = old.isRevoked != true && witness?.tolerance ?? .zero > old.renewal.ttl
    owner?.setWitness(isUseful ? witness : nil, context)
    return owner
  }

  package mutating func release(_ token: Token, podUID: String?, now: Duration) -> Bool {
    removeExpired(now: now)
    guard isOwned(by: token, podUID: podUID) else { return false }
    owner = nil
    return true
  }

  /// Returns nil if the lock is free or has expired.
  func ownership(now: Duration) -> LockOwnership? {
    guard let owner, owner.expiresAt > now else { return nil }
    return LockOwnership(record: owner.record, timeLeft: owner.expiresAt - now)
  }

  private func grant(_ token: Token, validUntil: Duration) -> LockGrant {
    LockGrant(
      token: token, fencingToken: fencingToken, validUntil: validUntil,
      renewalID: owner?.renewal.at.id)
  }

  /// Whether the lock has this token and belongs to this Pod or to no Pod yet.
  private func isOwned(by token: Token, podUID: String?) -> Bool {
    owner.map { $0.token == token && $0.holder.isAvailable(to: podUID) } ?? false
  }
}
