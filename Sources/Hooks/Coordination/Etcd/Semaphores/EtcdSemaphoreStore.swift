package import Core
package import EtcdClient
package import Logging
package import PodContract

/// Keeps the semaphores that limit how many Pods run at once in an etcd cluster.
/// `EtcdSemaphoreKeys` describes the layout.
///
/// A semaphore has `length` permits. A free one is a placeholder key, and one that a Pod holds is
/// in flight. The semaphore's record is a key with its length and counters. A claim is a permit
/// that the webhook took before the Pod had a UID; the Pod's sidecar later binds it to that UID.
///
/// An in-flight permit has a lease that its holder's heartbeats renew. When the lease expires, etcd
/// deletes the permit, and the next reconciliation replaces it with a free one. A holder is
/// therefore either alive or reclaimed, and never stale.
///
/// Every change is one transaction. The client retries a request on the next member if one does
/// not respond, so every write depends on a key name that is never reused or on a revision. It is
/// safe to apply twice, even much later.
package final class EtcdSemaphoreStore: SemaphoreStore {
  /// The cached state of a permit that this process holds.
  struct HeldPermit: HeldEtcdKey {
    var lease: TimedEtcdLease
    let podUID: String
    var pending: TimedEtcdLease?
  }

  package let staleAfter: Duration
  let etcd: EtcdBackend
  /// Held permits by etcd key. A missing entry is rebuilt on the next heartbeat.
  let held = EtcdKeyCache<HeldPermit>()
  private let time: any TimeSource
  private let leasePool: EtcdLeasePool
  private let waitQueue: EtcdWaitQueue
  private let reconciler: EtcdSemaphoreReconciler

  /// Creates a store.
  ///
  /// - Parameters:
  ///   - client: The client to use. ``run()`` runs it.
  ///   - keyPrefix: The prefix of every key in etcd.
  ///   - staleAfter: How long after its last heartbeat a holder counts as dead. It is rounded up to
  ///     whole seconds, and etcd raises it to at least 1.5 times its election timeout.
  ///   - time: The clock that deadlines refer to.
  ///   - logger: Receives failures of background work.
  package init(
    client: EtcdClient, keyPrefix: String = "", staleAfter: Duration,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.time = time
    self.staleAfter = staleAfter
    etcd = EtcdBackend(client: client, keyPrefix: keyPrefix, time: time, logger: logger)
    leasePool = EtcdLeasePool(etcd)
    waitQueue = EtcdWaitQueue(etcd)
    reconciler = EtcdSemaphoreReconciler(etcd)
  }

  package func run() async throws { await etcd.run() }

  func keys(of key: NamespacedKey) -> EtcdSemaphoreKeys {
    EtcdSemaphoreKeys(prefix: etcd.keyPrefix, key: key)
  }

  private func reader(_ key: NamespacedKey) -> EtcdSemaphoreReader {
    EtcdSemaphoreReader(etcd: etcd, keys: keys(of: key))
  }

  package func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await reconciler.reconcile(keys(of: key), length: length, deadline: deadline)
    }
  }

  // MARK: Taking a permit

  /// One attempt to turn a placeholder into an in-flight permit.
  private struct Attempt: Sendable {
    let keys: EtcdSemaphoreKeys
    let holder: Holder
    let lease: TimedEtcdLease
    let token: Token
    /// The free permit to take. Its name is never reused, so the attempt succeeds at most once.
    let placeholder: EtcdKeyValue

    var etcdKey: String { keys.permit(token) }
    var placeholderExists: EtcdCompare {
      EtcdCompare(.key(placeholder.key), .greater, .createRevision(0))
    }
  }

  /// Takes a free permit.
  ///
  /// Waiters are counted in a separate request. If more permits are free than there are waiters,
  /// several concurrent callers that are not queued may therefore take one meant for a waiter.
  package func pop(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    let ttl = min(lifetime, staleAfter)
    let keys = keys(of: key)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) -> Token? in
      let snapshot = try await reader(key).snapshot(deadline: deadline)
      if snapshot.free <= ahead ?? snapshot.waiting { return nil }
      do throws(EtcdError) {
        return try await pop(keys, length: length, as: holder, ttl: ttl, deadline: deadline)
      } catch  where error.kind == .leaseNotFound {
        // The pooled lease expired or was lost. The retry gets a new one.
        return try await pop(keys, length: length, as: holder, ttl: ttl, deadline: deadline)
      }
    }
  }

  private func pop(
    _ keys: EtcdSemaphoreKeys, length: Int, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(EtcdError) -> Token? {
    var sample = keys.sample(expecting: length)
    var result = try await etcd.transact(then: sample.reads, deadline: deadline)
    // A lease that was granted for a bound permit and is not in use yet.
    var unusedLease: TimedEtcdLease?
    defer { etcd.revokeInBackground(unusedLease?.id) }
    while true {
      let (stored, placeholder) = EtcdSemaphoreKeys.Sample.parse(result)
      guard let placeholder else {
        // Only the sampled part of the queue is known to be empty.
        if sample.prefix.utf8.elementsEqual(keys.queue.utf8) { return nil }
        sample = keys.sample(expecting: 0)
        result = try await etcd.transact(then: sample.reads, deadline: deadline)
        continue
      }
      guard let conditions = try await capacityConditions(keys, stored, length, deadline: deadline)
      else { return nil }
      let lease: TimedEtcdLease
      if holder.podUID == nil {
        lease = try await leasePool.lease(ttl: ttl, deadline: deadline)
      } else if let unusedLease {
        lease = unusedLease
      } else {
        lease = try await etcd.grantLease(ttl: ttl, deadline: deadline)
        unusedLease = lease
      }
      let attempt = Attempt(
        keys: keys, holder: holder, lease: lease, token: .permit(revision: result.header.revision),
        placeholder: placeholder)
      sample = keys.sample(expecting: length)
      do throws(EtcdError) {
        result = try await etcd.transact(
          if: [attempt.placeholderExists] + conditions,
          then: [
            .delete(.key(placeholder.key)), .put(attempt.etcdKey, holder.text, lease: lease.id),
          ],
          else: sample.reads + [.get(attempt.etcdKey)], deadline: deadline)
      } catch {
        if error.kind == .leaseNotFound { leasePool.drop(lease.id, ttl: ttl) }
        if error.mayHaveRun {
          unusedLease = nil
          voidInBackground(attempt)
        }
        throw error
      }
      // The permit also exists if an earlier request succeeded and its response was lost.
      if result.succeeded || !result.keyValues(at: sample.reads.count).isEmpty {
        unusedLease = nil
        return try grant(attempt)
      }
      if result.mayHaveRunBefore {
        // The member that did not respond may still apply the request.
        unusedLease = nil
        voidInBackground(attempt)
      }
    }
  }

  /// Returns the conditions under which fewer than `length` permits are in flight, or nil if the
  /// semaphore is full.
  ///
  /// If at most `length` permits exist, any free one may be taken. Otherwise the in-flight permits
  /// are counted, and none may be added before the transaction.
  private func capacityConditions(
    _ keys: EtcdSemaphoreKeys, _ stored: VersionedSemaphoreRecord, _ length: Int, deadline: Duration
  ) async throws(EtcdError) -> [EtcdCompare]? {
    if let total = stored.record?.total, total <= length { return [] }
    let inFlight = EtcdKeyRange.prefix(keys.inFlight)
    let result = try await etcd.range(EtcdRange(inFlight, countOnly: true), deadline: deadline)
    guard result.count < length else { return nil }
    return [EtcdCompare(inFlight, .less, .modRevision(result.header.revision + 1))]
  }

  /// Completes a successful attempt, or undoes it if it is too late to use.
  private func grant(_ attempt: Attempt) throws(EtcdError) -> Token {
    guard attempt.lease.validUntil > time.now, !Task.isCancelled else {
      voidInBackground(attempt)
      throw .lateResponse(Task.isCancelled ? .cancelled : .unavailable, mayHaveRun: true)
    }
    if let podUID = attempt.holder.podUID {
      held[attempt.etcdKey] = HeldPermit(lease: attempt.lease, podUID: podUID)
    }
    return attempt.token
  }

  /// Undoes an attempt. Replacing its placeholder prevents a stalled member from applying it later.
  private func voidInBackground(_ attempt: Attempt) {
    etcd.inBackground { [self] deadline in
      let placeholder = attempt.placeholder
      let podUID = attempt.holder.podUID
      do throws(EtcdError) {
        try await etcd.transact(
          if: [attempt.placeholderExists],
          then: [
            .delete(.key(placeholder.key)), attempt.keys.putPlaceholder(lease: placeholder.lease),
          ], deadline: deadline)
      } catch  where error.kind == .leaseNotFound {
        // The whole queue has expired.
      }
      // If the Pod has found the permit and uses it, the permit has another lease and is kept.
      _ = try await release(
        attempt.keys, attempt.token, podUID: podUID, ifLease: attempt.lease.id, deadline: deadline)
      if podUID != nil { try await etcd.revoke(attempt.lease.id, deadline: deadline) }
    }
  }

  // MARK: Heartbeats

  package func heartbeat(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> HeartbeatResult {
    let keys = keys(of: key)
    let etcdKey = keys.permit(token)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) -> HeartbeatResult in
      guard try await renewOrBind(etcdKey, as: holder, deadline: deadline) else {
        let overLength = try await recordLoss(
          keys, etcdKey, podUID: holder.podUID, deadline: deadline)
        return .lost(overLength: overLength)
      }
      await reconciler.renewRecord(keys, lease: nil, deadline: deadline)
      return .alive
    }
  }

  /// Returns false if the permit is gone or bound to another Pod.
  private func renewOrBind(
    _ etcdKey: String, as holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> Bool {
    // A lease cannot change its TTL, so it is reused only if that is close to `staleAfter`.
    let reusableTTLs = staleAfter...(staleAfter + staleAfter / 10 + .seconds(5))
    while true {
      if let cached = held[etcdKey], cached.podUID == holder.podUID,
        reusableTTLs.contains(cached.lease.ttl)
      {
        switch try await renew(etcdKey, cached, as: holder, deadline: deadline) {
        case .alive: return true
        case .lost: return false
        case .retry: break
        }
      }
      guard let entry = try await etcd.get(etcdKey, deadline: deadline),
        entry.holder?.isAvailable(to: holder.podUID) ?? true
      else { return false }
      // Always move to a new lease, even if the permit is already bound: an abandoned attempt of
      // this Pod may still revoke the current one.
      if try await bind(etcdKey, entry, to: holder, deadline: deadline) { return true }
    }
  }

  private enum Renewal {
    case alive
    case lost
    /// The responses are inconsistent, so the permit has to be read again.
    case retry
  }

  /// Renews the cached lease and confirms that the permit still uses it.
  private func renew(
    _ etcdKey: String, _ cached: HeldPermit, as holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> Renewal {
    var lease = cached.lease
    lease.start = time.now
    let renewal = try await etcd.keepAlive(lease.id, reading: etcdKey, deadline: deadline)
    guard let entry = renewal.keyValue, entry.holder?.podUID == cached.podUID else { return .lost }
    if let moved = cached.completingMove(shownBy: entry) {
      held[etcdKey] = moved
      return try await renew(etcdKey, moved, as: holder, deadline: deadline)
    }
    guard let ttl = renewal.ttl, entry.lease == lease.id else { return .retry }
    if renewal.raftTerm != lease.raftTerm {
      do throws(EtcdError) {
        return try await bind(etcdKey, entry, to: holder, deadline: deadline) ? .alive : .retry
      } catch  where error.kind == .noSpace {
        // Keep the old lease. A full cluster cannot grant the permit to another Pod either.
      }
    }
    lease.ttl = ttl
    held.update(etcdKey) {
      $0 = HeldPermit(lease: lease, podUID: cached.podUID, pending: $0?.pending)
    }
    guard lease.validUntil > time.now else { throw .lateResponse(mayHaveRun: false) }
    return .alive
  }

  /// Moves a permit to its own lease of `staleAfter` and writes its holder.
  ///
  /// This binds a claim, replaces a shorter initial lifetime, or follows a leader election.
  ///
  /// - Returns: False if the permit changed concurrently.
  private func bind(
    _ etcdKey: String, _ entry: EtcdKeyValue, to holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> Bool {
    let lease = try await etcd.grantLease(ttl: staleAfter, deadline: deadline)
    let result: EtcdTransactionResult
    do throws(EtcdError) {
      result = try await etcd.transact(
        if: [EtcdCompare(.key(etcdKey), .equal, .modRevision(entry.modRevision))],
        then: [.put(etcdKey, holder.text, lease: lease.id)], else: [.get(etcdKey)],
        deadline: deadline)
    } catch {
      // If the write may have been applied, the permit depends on the new lease.
      if error.mayHaveRun || error.kind == .noSpace {
        held.update(etcdKey) { $0?.pending = lease }
      } else {
        etcd.revokeInBackground(lease.id)
      }
      throw error
    }
    guard result.succeeded || result.keyValues(at: 0).first?.lease == lease.id else {
      etcd.revokeInBackground(lease.id)
      return false
    }
    revokeLeaseIfBound(entry)
    if let podUID = holder.podUID { held[etcdKey] = HeldPermit(lease: lease, podUID: podUID) }
    guard lease.validUntil > time.now else { throw .lateResponse(mayHaveRun: true) }
    return true
  }

  /// The lease of a claim is shared, so it is left to expire.
  private func revokeLeaseIfBound(_ entry: EtcdKeyValue) {
    if entry.holder?.podUID != nil { etcd.revokeInBackground(entry.lease) }
  }

  /// Counts, once, a permit whose lease expired while this process held it for the Pod.
  ///
  /// - Returns: An upper bound on how long the length was exceeded, counted from the end of the
  ///   permit's validity. Zero if this Pod and the current holders together fit in the length.
  private func recordLoss(
    _ keys: EtcdSemaphoreKeys, _ etcdKey: String, podUID: String?, deadline: Duration
  ) async throws(EtcdError) -> Duration {
    guard let cached = held[etcdKey], cached.podUID == podUID else { return .zero }
    let expiredFor = time.now - cached.lease.validUntil
    // A permit that has not expired was released by another process, and is not counted.
    while expiredFor > .zero {
      let snapshot = try await reader(keys.key).snapshot(deadline: deadline)
      // The record expires if the semaphore is unused for a long time.
      guard var record = snapshot.stored.record else { break }
      let overLength = snapshot.inFlight + 1 > record.length ? expiredFor : .zero
      record.lost += 1
      record.overLengthMilliseconds += Int(overLength.attoseconds / 1_000_000_000_000_000)
      let value = record.value
      let result = try await etcd.transact(
        if: [snapshot.stored.unchanged(keys.record)],
        then: [.put(keys.record, value, lease: snapshot.stored.lease)],
        else: [.get(keys.record)], deadline: deadline)
      let wasWrittenBefore =
        result.mayHaveRunBefore && result.keyValues(at: 0).first?.value == value
      if result.succeeded || wasWrittenBefore {
        held[etcdKey] = nil
        return overLength
      }
    }
    held[etcdKey] = nil
    return .zero
  }

  // MARK: Releasing

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await release(keys(of: key), token, podUID: podUID, deadline: deadline)
    }
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    etcd.inBackground { [self] in
      if try await release(key, token: token, podUID: podUID, deadline: $0) {
        etcd.logger.info("permit released in the background", metadata: ["key": "\(key)"])
      }
    }
  }

  /// - Parameter lease: If set, the permit is released only if it still has this lease.
  private func release(
    _ keys: EtcdSemaphoreKeys, _ token: Token, podUID: String?, ifLease lease: EtcdLease? = nil,
    deadline: Duration
  ) async throws(EtcdError) -> Bool {
    let etcdKey = keys.permit(token)
    var mayBeReleased = false
    while true {
      let read = try await etcd.transact(
        then: [.get(etcdKey), .get(keys.record)], deadline: deadline)
      guard let entry = read.keyValues(at: 0).first else {
        if mayBeReleased {
          held[etcdKey] = nil
        } else {
          // A Pod that ends before its next heartbeat discovers the loss of its permit here.
          _ = try await recordLoss(keys, etcdKey, podUID: podUID, deadline: deadline)
        }
        return mayBeReleased
      }
      guard entry.holder?.isAvailable(to: podUID) ?? true, lease == nil || lease == entry.lease
      else { return false }
      let stored = VersionedSemaphoreRecord(read.keyValues(at: 1).first)
      let result: EtcdTransactionResult
      do throws(EtcdError) {
        result = try await etcd.transact(
          if: [
            EtcdCompare(.key(etcdKey), .equal, .modRevision(entry.modRevision)),
            stored.unchanged(keys.record),
          ], then: [.delete(.key(etcdKey))] + replacement(keys, stored, deadline: deadline),
          deadline: deadline)
      } catch  where error.kind == .leaseNotFound {
        // The record and the queue have just expired.
        continue
      }
      if result.succeeded {
        held[etcdKey] = nil
        revokeLeaseIfBound(entry)
        return true
      }
      // The permit was bound or the record changed concurrently, or a request whose response was
      // lost deleted the permit.
      mayBeReleased = mayBeReleased || result.mayHaveRunBefore
    }
  }

  /// Returns the write that accompanies a release: a new placeholder, or a lower total while there
  /// are more permits than the length.
  private func replacement(
    _ keys: EtcdSemaphoreKeys, _ stored: VersionedSemaphoreRecord, deadline: Duration
  ) async throws(EtcdError) -> [EtcdTransaction.Operation] {
    // Without a record the length is unknown. The next reconciliation fills the queue.
    guard var record = stored.record else { return [] }
    if record.total > record.length {
      let snapshot = try await reader(keys.key).snapshot(deadline: deadline)
      if snapshot.free + snapshot.inFlight > record.length {
        record.total -= 1
        return [.put(keys.record, record.value, lease: stored.lease)]
      }
    }
    return [keys.putPlaceholder(lease: stored.lease)]
  }

  // MARK: Wait queue

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    let keys = keys(of: key)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      let (position, result) = try await waitQueue.join(
        keys.waitQueue, waiter, as: holder, reading: EtcdSemaphoreSnapshot.reads(keys),
        deadline: deadline)
      let counts = try await reader(key).counts(EtcdSemaphoreSnapshot(result), deadline: deadline)
      return (position, counts)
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
    await waitQueue.watch(keys(of: key).queue, for: { !$0.isDeletion }, onWakeup: onWakeup)
  }

  package func waiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> [Holder]
  {
    let read = EtcdWaitQueue.readWaiters(keys(of: key).waitQueue, limit: 1000)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await etcd.transact(then: [read], deadline: deadline).keyValues(at: 0).compactMap(
        \.holder)
    }
  }

  // MARK: Reading

  package func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    let reader = reader(key)
    return try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await reader.counts(reader.snapshot(deadline: deadline), deadline: deadline)
    }
  }

  package func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await reader(key).permit(token, deadline: deadline)
    }
  }

  package func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    try await etcd.withStoreError(for: key) { () throws(EtcdError) in
      try await reader(key).permits(deadline: deadline)
    }
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    var found: Set<NamespacedKey> = []
    for keyGroup in EtcdSemaphoreKeys.KeyGroup.allCases {
      func semaphore(of etcdKey: [UInt8]) -> NamespacedKey? {
        EtcdSemaphoreKeys.key(of: etcdKey, keyGroup, prefix: etcd.keyPrefix)
      }
      // Skips the rest of the semaphore that a page ends in. No UTF-8 name contains 0xFF.
      func lastKey(inSemaphoreOf etcdKey: [UInt8]) -> [UInt8] {
        semaphore(of: etcdKey).map { Array(keys(of: $0).all(keyGroup).utf8) + [0xFF] } ?? etcdKey
      }
      try await etcd.withStoreError(for: nil) { () throws(EtcdError) in
        try await etcd.scan(
          etcd.keyPrefix + keyGroup.rawValue, keysOnly: true, resumeAfter: lastKey,
          deadline: deadline
        ) { if let key = semaphore(of: $0.key) { found.insert(key) } }
      }
    }
    return found.sortedByName()
  }

  // MARK: Health

  package func check(deadline: Duration) async throws(StoreError) {
    try await storeCheck.checkWrites(deadline: deadline)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    await storeCheck.members(deadline: deadline)
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await storeCheck.findings(deadline: deadline)
  }

  private var storeCheck: EtcdStoreCheck {
    let keys = keys(of: .probe)
    return EtcdStoreCheck(
      etcd: etcd, probeKeys: [keys.record, keys.queue, keys.inFlight, keys.waitQueue])
  }
}
