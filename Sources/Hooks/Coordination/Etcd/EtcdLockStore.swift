package import Core
package import EtcdClient
package import Logging
package import PodContract

/// Keeps the Pods' distributed locks in an etcd cluster, compatible with etcd's concurrency recipe
/// (`etcdctl lock`).
///
/// Each contender has a leased key under `<namespace>/<key>/`, and the lowest create revision owns
/// the lock. The token is that key, and the fencing token is its create revision.
///
/// A claim is a lock that the webhook took before the Pod had a UID; the Pod's sidecar later binds
/// it to that UID.
///
/// Every decision is one transaction. The client retries a request on the next member if one does
/// not respond, so every write is safe to apply twice, even much later: values are unique to their
/// attempt, and an abandoned attempt is voided (undone, and blocked from being applied later).
package final class EtcdLockStore: LockStore {
  let etcd: EtcdBackend
  /// Held locks by token. A missing entry is rebuilt on the next renewal.
  let held = EtcdLockCache()
  /// The tokens that are being renewed.
  private let renewing = Observed<Set<Token>>([])
  private let time: any TimeSource
  private let leasePool: EtcdLeasePool
  private let waitQueue: EtcdWaitQueue
  private let lastHolders: EtcdLastHolders

  /// Creates a store.
  ///
  /// - Parameters:
  ///   - client: The client to use. ``run()`` runs it.
  ///   - keyPrefix: The prefix of every key in etcd.
  ///   - time: The clock that deadlines refer to.
  ///   - logger: Receives failures of background work.
  package init(
    client: EtcdClient, keyPrefix: String = "", time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.time = time
    etcd = EtcdBackend(client: client, keyPrefix: keyPrefix, time: time, logger: logger)
    leasePool = EtcdLeasePool(etcd)
    waitQueue = EtcdWaitQueue(etcd)
    lastHolders = EtcdLastHolders(etcd)
  }

  package func run() async throws { await etcd.run() }

  private func keys(of key: NamespacedKey) -> EtcdLockKeys {
    EtcdLockKeys(prefix: etcd.keyPrefix, key: key)
  }

  // MARK: Acquiring

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let keys = keys(of: key)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) -> LockAcquisition in
      // The attempt compares it again, atomically.
      if let id = holder.firstGrantID,
        try await etcd.get(keys.lastHolder, deadline: deadline)?.valueText != id
      {
        return .outdated
      }
      var entry: EtcdLockAttempt.QueueEntry?
      if let waiter {
        let (position, owner, first) = try await waitQueue.join(
          keys, waiter, as: holder, deadline: deadline)
        if let owner {
          return .taken(await ownership(owner, position: position, deadline: deadline))
        }
        if position.ahead > 0 { return .taken(.waiting(first, position: position)) }
        entry = (keys.waiter(waiter), position)
      }
      do throws(EtcdError) {
        return try await attempt(keys, as: holder, ttl: ttl, queueEntry: entry, deadline: deadline)
      } catch  where error.kind == .leaseNotFound {
        // The pooled lease expired or was lost. The retry gets a new one.
        return try await attempt(keys, as: holder, ttl: ttl, queueEntry: entry, deadline: deadline)
      }
    }
  }

  private func attempt(
    _ keys: EtcdLockKeys, as holder: Holder, ttl: Duration,
    queueEntry: EtcdLockAttempt.QueueEntry?, deadline: Duration
  ) async throws(EtcdError) -> LockAcquisition {
    var shared: TimedEtcdLease?
    if holder.podUID == nil {
      shared = try await leasePool.lease(for: keys.key, ttl: ttl, deadline: deadline)
    }
    let lease =
      if let shared { shared } else { try await etcd.grantLease(ttl: ttl, deadline: deadline) }
    let attempt = EtcdLockAttempt(
      keys: keys, lease: lease, hasOwnLease: shared == nil, nonce: .random(), holder: holder,
      queueEntry: queueEntry)
    let result: EtcdTransactionResult
    do throws(EtcdError) {
      let id = holder.lastHolderID(of: keys.key, token: Token(attempt.etcdKey))
      let record = try await lastHolders.write(id, of: keys, deadline: deadline)
      result = try await etcd.transact(attempt.transaction(recording: record), deadline)
    } catch {
      if error.kind == .leaseNotFound {
        leasePool.drop(lease.id, ttl: ttl)
        lastHolders.forgetLease()
      }
      discard(attempt, mayHaveRun: error.mayHaveRun, ttl: ttl)
      throw error
    }
    if result.succeeded {
      if result.mayHaveRunBefore { try await preventReplay(of: attempt, deadline: deadline) }
      return try grant(attempt, revision: result.header.revision, ttl: ttl, deadline: deadline)
    }
    guard let owner = result.keyValues(at: 0).first else {
      if !result.mayHaveRunBefore, let waiter = result.keyValues(at: 1).first {
        discard(attempt, mayHaveRun: false, ttl: ttl)
        return .taken(.waiting(waiter.holder, position: queueEntry?.position))
      }
      // The attempt is void, or the owner left between the requests to two members.
      discard(attempt, mayHaveRun: true, ttl: ttl)
      throw EtcdError(.unavailable, "the lock's owner just changed; try again", mayHaveRun: true)
    }
    if owner.key.elementsEqual(attempt.etcdKey.utf8), owner.value == attempt.value {
      // An earlier request of this call succeeded, but its response was lost.
      try await preventReplay(of: attempt, deadline: deadline)
      return try grant(attempt, revision: owner.createRevision, ttl: ttl, deadline: deadline)
    }
    discard(attempt, mayHaveRun: result.mayHaveRunBefore, ttl: ttl)
    // Reading the remaining TTL is optional, so it must not use up the whole deadline.
    return .taken(await ownership(owner, deadline: time.now + (deadline - time.now) / 2))
  }

  /// Completes a successful attempt, or voids it if it is too late to use.
  private func grant(
    _ attempt: EtcdLockAttempt, revision: Int64, ttl: Duration, deadline: Duration
  ) throws(EtcdError) -> LockAcquisition {
    let validUntil = attempt.lease.validUntil
    guard min(validUntil, deadline) > time.now, !Task.isCancelled else {
      voidInBackground(attempt)
      throw .lateResponse(Task.isCancelled ? .cancelled : .unavailable, mayHaveRun: true)
    }
    if let entry = attempt.queueEntry { waitQueue.forget(entry.etcdKey) }
    let token = Token(attempt.etcdKey)
    if attempt.hasOwnLease { remember(token, attempt.lease, ttl: ttl) }
    return .granted(
      LockGrant(token: token, fencingToken: UInt64(clamping: revision), validUntil: validUntil))
  }

  /// Keeps an attempt that was sent to several members from succeeding again after the release.
  private func preventReplay(
    of attempt: EtcdLockAttempt, deadline: Duration
  ) async throws(EtcdError) {
    do throws(EtcdError) {
      try await etcd.transact(then: [attempt.putVoidMarker], deadline: deadline)
    } catch {
      voidInBackground(attempt)
      throw error
    }
  }

  /// Cleans up after an attempt that is not known to have succeeded.
  private func discard(_ attempt: EtcdLockAttempt, mayHaveRun: Bool, ttl: Duration) {
    if mayHaveRun {
      voidInBackground(attempt)
    } else if attempt.hasOwnLease {
      etcd.revokeInBackground(attempt.lease.id)
    } else {
      leasePool.putBack(attempt.lease.id, for: attempt.keys.key, ttl: ttl)
    }
  }

  private func voidInBackground(_ attempt: EtcdLockAttempt) {
    etcd.inBackground { [etcd] in try await attempt.void(in: etcd, deadline: $0) }
  }

  private func remember(_ token: Token, _ lease: TimedEtcdLease, ttl: Duration) {
    held[token.text] = HeldEtcdLock(lease: lease, requestedTTL: ttl)
  }

  // MARK: Wait queue

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, isFree: Bool) {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      let joined = try await waitQueue.join(keys(of: key), waiter, as: holder, deadline: deadline)
      return (joined.position, joined.owner == nil)
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await waitQueue.leave(keys(of: key).waiter(waiter), deadline: deadline)
    }
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await waitQueue.watch(keys(of: key), onWakeup: onWakeup)
  }

  // MARK: Renewing

  package func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let keys = keys(of: key)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) -> LockRenewal in
      if keys.mayOwn(grant.token) {
        try await beginRenewal(of: grant.token, deadline: deadline)
        defer { renewing.update { _ = $0.remove(grant.token) } }
        if let renewed = try await renew(grant.token, as: holder, ttl: ttl, deadline: deadline) {
          keepLastHolder(holder.lastHolderID(of: key, token: grant.token), of: keys, renewed)
          return .renewed(renewed)
        }
        held[grant.token.text] = nil
      }
      guard let owner = try await etcd.range(keys.ownerRange, deadline: deadline).keyValues.first
      else { return .notHeld(nil) }
      return .notHeld(await ownership(owner, deadline: deadline))
    }
  }

  /// Writes the last holder again in the background if that is due, and if the grant still holds then.
  private func keepLastHolder(_ id: String?, of keys: EtcdLockKeys, _ grant: LockGrant) {
    let etcdKey = grant.token.text
    guard let lock = held[etcdKey],
      time.now >= (lock.recordedAt ?? lock.lease.start) + EtcdLastHolders.interval
    else { return }
    held.update(etcdKey) { $0?.recordedAt = time.now }
    let revision = Int64(clamping: grant.fencingToken)
    etcd.inBackground { [etcd, lastHolders] deadline in
      try await etcd.transact(
        if: [EtcdCompare(.key(etcdKey), .equal, .createRevision(revision))],
        then: lastHolders.write(id, of: keys, deadline: deadline), deadline: deadline)
    }
  }

  /// Waits until no other call renews this token. The client hedges each request by itself.
  ///
  /// An abandoned move can still be applied, and would tie the lock to a lease that nobody renews.
  /// Only a call that begins after it knows that it must move the lock again.
  private func beginRenewal(of token: Token, deadline: Duration) async throws(EtcdError) {
    while !renewing.update({ $0.insert(token).inserted }) {
      do {
        try await time.withDeadline(deadline) { [renewing] in
          try await renewing.first { $0.contains(token) ? nil : () }
        }
      } catch {
        if Task.isCancelled { throw .cancelled }
        throw EtcdError(.unavailable, "an earlier renewal is still waiting for etcd")
      }
    }
  }

  /// Returns nil if the lock is gone or bound to another Pod.
  private func renew(
    _ token: Token, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(EtcdError) -> LockGrant? {
    while true {
      guard let cached = held[token.text], cached.requestedTTL == ttl else {
        guard let entry = try await entry(token, deadline: deadline),
          entry.isAvailable(to: holder.podUID)
        else { return nil }
        // Always move to a new lease, even if the lock is already bound: an abandoned attempt of
        // this Pod may still revoke the current one.
        if let moved = try await move(entry, token, as: holder, ttl: ttl, deadline: deadline) {
          return moved
        }
        continue
      }
      switch try await renew(token, cached, as: holder, deadline: deadline) {
      case .renewed(let renewed): return renewed
      case .lost: return nil
      case .retry: held[token.text] = nil
      }
      try await etcd.pause(until: deadline)
    }
  }

  private enum Renewal {
    case renewed(LockGrant)
    case lost
    /// The responses are inconsistent, so the lock has to be read again.
    case retry
  }

  /// Renews the cached lease and confirms that the lock still uses it.
  private func renew(
    _ token: Token, _ cached: HeldEtcdLock, as holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> Renewal {
    let start = time.now
    let renewal = try await etcd.keepAlive(cached.lease.id, reading: token.text, deadline: deadline)
    guard let entry = renewal.keyValue.map(EtcdLockEntry.init),
      entry.holder?.podUID == holder.podUID
    else { return .lost }
    if let moved = cached.completingMove(shownBy: entry.keyValue) {
      held[token.text] = moved
      return try await renew(token, moved, as: holder, deadline: deadline)
    }
    guard let ttl = renewal.ttl, entry.keyValue.lease == cached.lease.id else { return .retry }
    if renewal.raftTerm != cached.lease.raftTerm {
      do throws(EtcdError) {
        let moved = try await move(
          entry, token, as: holder, ttl: cached.requestedTTL, deadline: deadline)
        return moved.map(Renewal.renewed) ?? .retry
      } catch  where error.kind == .noSpace {
        // Keep the old lease. A full cluster cannot grant the lock to another contender either.
      }
    }
    let validUntil = start + ttl.minusClockDrift
    guard validUntil > time.now else { throw .lateResponse(mayHaveRun: false) }
    return .renewed(
      LockGrant(token: token, fencingToken: entry.fencingToken, validUntil: validUntil))
  }

  /// Moves the lock's key to a new lease and writes its holder.
  ///
  /// This binds a claim, changes the TTL, or follows a leader election. The create revision, and
  /// with it the fencing token, stays the same.
  ///
  /// - Returns: Nil if the lock changed concurrently.
  private func move(
    _ entry: EtcdLockEntry, _ token: Token, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(EtcdError) -> LockGrant? {
    let lease = try await etcd.grantLease(ttl: ttl, deadline: deadline)
    let value = EtcdLockEntry.value(nonce: .random(), holder: holder)
    let etcdKey = token.text
    let result: EtcdTransactionResult
    do throws(EtcdError) {
      result = try await etcd.transact(
        if: [
          .value(of: etcdKey, is: entry.keyValue.value),
          EtcdCompare(.key(etcdKey), .equal, .createRevision(entry.keyValue.createRevision)),
        ], then: [.put(etcdKey, value, lease: lease.id)], else: [.get(etcdKey)], deadline: deadline)
    } catch {
      // If the write may have been applied, the lock depends on the new lease.
      if error.mayHaveRun || error.kind == .noSpace {
        held.update(etcdKey) { if $0?.requestedTTL == ttl { $0?.pending = lease } }
      } else {
        etcd.revokeInBackground(lease.id)
      }
      throw error
    }
    guard result.succeeded || result.keyValues(at: 0).first?.value == value else {
      etcd.revokeInBackground(lease.id)
      return nil
    }
    // The lease of a claim is shared, so it is left to expire.
    if entry.isBound { etcd.revokeInBackground(entry.keyValue.lease) }
    remember(token, lease, ttl: ttl)
    guard lease.validUntil > time.now else { throw .lateResponse(mayHaveRun: true) }
    return LockGrant(token: token, fencingToken: entry.fencingToken, validUntil: lease.validUntil)
  }

  // MARK: Releasing

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    guard keys(of: key).mayOwn(token) else { return false }
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      var mayBeReleased = false
      while let entry = try await entry(token, deadline: deadline) {
        guard entry.isAvailable(to: podUID) else { return false }
        let result = try await etcd.transact(
          if: [.value(of: token.text, is: entry.keyValue.value)], then: [.delete(.key(token.text))],
          deadline: deadline)
        if result.succeeded {
          // The lease of a claim is shared, unless this process granted it for the claim.
          let hasOwnLease = entry.isBound || held[token.text] != nil
          held[token.text] = nil
          if hasOwnLease { etcd.revokeInBackground(entry.keyValue.lease) }
          return true
        }
        // The lock was bound or moved concurrently, or deleted by a request whose response was lost.
        mayBeReleased = mayBeReleased || result.mayHaveRunBefore
        try await etcd.pause(until: deadline)
      }
      held[token.text] = nil
      return mayBeReleased
    }
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    etcd.inBackground {
      _ = try await self.release(key, token: token, podUID: podUID, deadline: $0)
    }
  }

  // MARK: Reading

  package func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    let keys = keys(of: key)
    let reads: [EtcdTransaction.Operation] = [
      .range(keys.ownerRange), .range(keys.waitersRange(limit: 1000)),
    ]
    let result = try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await etcd.transact(then: reads, deadline: deadline)
    }
    let entry = result.keyValues(at: 0).first
    var owner: LockOwnership?
    if let entry { owner = await ownership(entry, deadline: deadline) }
    return LockSnapshot(
      owner: owner, fencingToken: UInt64(clamping: entry?.createRevision ?? 0),
      waiters: result.keyValues(at: 1).compactMap(\.holder))
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    var found: Set<NamespacedKey> = []
    try await etcd.withStoreError(for: nil) { () throws(EtcdError) in
      try await etcd.scanKeys(deadline: deadline) {
        if let key = EtcdLockKeys.lockKey(of: $0, prefix: etcd.keyPrefix) { found.insert(key) }
      }
    }
    return found.sortedByName()
  }

  private func entry(_ token: Token, deadline: Duration) async throws(EtcdError) -> EtcdLockEntry? {
    try await etcd.get(token.text, deadline: deadline).map(EtcdLockEntry.init)
  }

  /// Describes the owner of a lock, with the remaining TTL if that can be read.
  private func ownership(
    _ owner: EtcdKeyValue, position: QueuePosition? = nil, deadline: Duration
  ) async -> LockOwnership {
    var timeLeft: Duration?
    if let lease = owner.lease {
      timeLeft = try? await etcd.timeToLive(of: lease, deadline: deadline)
    }
    return LockOwnership(
      record: EtcdLockEntry(owner).record, timeLeft: timeLeft, position: position)
  }

  // MARK: Health

  package func check(deadline: Duration) async throws(StoreError) {
    try await EtcdStoreCheck(etcd: etcd).checkWrites(deadline: deadline)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    await EtcdStoreCheck(etcd: etcd).members(deadline: deadline)
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await EtcdStoreCheck(etcd: etcd).findings(deadline: deadline)
  }
}
