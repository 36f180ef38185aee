import Core
package import PodContract

/// A lock store that keeps each lock as one ``LockState``: in memory, or in a Kubernetes Lease.
package struct StateLockStore<Storage: StateStorage<LockState>>: StateStore, LockStore {
  package let storage: Storage
  let time: any TimeSource
  /// Whether other machines decide on expiry, whose clocks may run faster.
  let allowsForClockDrift: Bool

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let token = Token.random()
    let validUntil = validUntil(ttl)
    if let waiter { await storage.catchUp(key, for: waiter, deadline: deadline) }
    // A waiter asks again, so a stale refusal costs it little. A refused admission is final, as is `.outdated`.
    let allowsCached = waiter != nil && holder.firstGrantID == nil
    return try await storage.update(key, allowsCached: allowsCached, deadline: deadline) {
      $0.acquire(key, with: token, as: holder, ttl: ttl, waiter: waiter, validUntil: validUntil, $1)
    } undo: { result in
      // A waiter finds and resumes a lock that it was granted, so an undo could race with that.
      guard case .granted = result, waiter == nil else { return nil }
      return Self.release(token, podUID: holder.podUID)
    }
  }

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, isFree: Bool) {
    try await storage.update(key, allowsCached: true, deadline: deadline) { state, context in
      state.removeExpired(now: context.now)
      return (state.waitQueue.join(waiter, holder, context), state.owner == nil)
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await storage.update(key, deadline: deadline) { state, _ in state.waitQueue.leave(waiter) }
  }

  package func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let validUntil = validUntil(ttl)
    return try await storage.update(key, deadline: deadline) {
      $0.renew(grant.token, as: holder, ttl: ttl, validUntil: validUntil, $1)
    }
  }

  package func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    await snapshot(of: try await storage.read(key, deadline: deadline)) {
      try? await storage.readRecent($0, deadline: deadline)
    }
  }

  package func inspectRecent(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> LockSnapshot
  {
    await snapshot(of: try await storage.readRecent(key, deadline: deadline), storage.cached)
  }

  /// Returns a snapshot with the lock's witness.
  ///
  /// - Parameter read: Returns the lock that the witness holds as its heartbeat, or nil if that is unknown.
  private func snapshot(of state: LockState, _ read: (NamespacedKey) async -> LockState?) async
    -> LockSnapshot
  {
    var snapshot = snapshot(of: state)
    snapshot.supportsWitness = true
    guard snapshot.owner != nil, let owner = state.owner, let witness = owner.witness else {
      return snapshot
    }
    snapshot.witness = witness.replica
    // A live holder renews at once when its witness fails.
    if owner.renewal.expiresAt <= time.now, let heartbeat = await read(witness.heartbeatKey) {
      snapshot.isFailoverDelayed = heartbeat.ownership(now: time.now) == nil
    }
    return snapshot
  }

  package func wasHeld(_ key: NamespacedKey, deadline: Duration) -> Bool {
    storage.cached(key)?.ownership(now: time.now) != nil
  }

  package func directRenewer(of key: NamespacedKey) -> Holder? {
    guard let owner = storage.cached(key)?.owner else { return nil }
    let hasPromises = owner.witness != nil && owner.isRevoked != true
    return owner.credentialIDs != nil || hasPromises ? owner.holder : nil
  }

  package func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)
  {
    try await storage.update(key, deadline: deadline) { state, _ in
      guard state.owner?.holder.podUID == podUID else { return }
      state.owner?.credentialIDs = nil
      state.owner?.isRevoked = true
    }
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    let states = try await storage.readAll(deadline: deadline)
    return states.filter { snapshot(of: $0.value).owner != nil }.keys
      .filter(\.isTenantKey).sortedByName()
  }

  /// An estimate never makes a lock look free, because the webhooks may have seen its renewal later.
  private func snapshot(of state: LockState) -> LockSnapshot {
    let now = time.now
    let owner = state.owner.flatMap { owner -> LockOwnership? in
      guard now < owner.expiresAt || !storage.observesRenewals else { return nil }
      return owner.ownership(now: now, unixMilliseconds: time.unixMilliseconds)
    }
    return LockSnapshot(
      owner: owner, fencingToken: state.fencingToken,
      waiters: state.waitQueue.waitingPods(now: now))
  }

  private func validUntil(_ ttl: Duration) -> Duration {
    time.now + (allowsForClockDrift ? ttl.minusClockDrift : ttl)
  }
}
