import Coordination
import Core
import Logging
import PodContract

/// The ``SidecarStore`` of a semaphore.
struct SidecarSemaphore: SidecarStore {
  let semaphore: Semaphore
  let key: NamespacedKey
  let settings: PermitSettings
  let time: any TimeSource
  let logger: Logger

  var resource: ResourceKind { .permit }
  var backend: any HolderStore { store }
  private var store: any PermitHolderStore { semaphore.store }

  /// A holder without a place bypasses the wait queue, because its application still uses the capacity.
  func acquire(as holder: inout Holder, waiter: Waiter?, retrier: StoreRetrier) async throws
    -> SidecarAcquisition
  {
    let sentAt = time.now
    let (position, counts) = try await retrier.retry("semaphore could not be read") {
      [holder] deadline -> (QueuePosition?, SemaphoreCounts) in
      guard let waiter else { return (nil, try await store.counts(key, deadline: deadline)) }
      let joined = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
      return (joined.position, joined.counts)
    }
    let ahead = position?.ahead ?? 0
    var candidate = holder
    candidate.since = time.unixSeconds
    switch try await request(counts, ahead: ahead, as: candidate) {
    case .granted(let token):
      holder = candidate
      if let waiter { await retrier.leaveWaitQueue(of: store, key, waiter) }
      return .granted(HeldGrant(token: token, validUntil: sentAt + store.staleAfter))
    case .exhausted(let counts):
      return .refused(
        .init(
          detail: "of \(key): \(counts.inFlight) of \(length(counts)) in use",
          metadata: ["inFlight": "\(counts.inFlight)", "length": "\(length(counts))"],
          position: position, isNearFront: ahead <= 1))
    case nil: return .undecided(retryAfter: SidecarRuntime.pollInterval, position)
    }
  }

  func renew(_ grant: LockGrant.Reference, as holder: Holder, deadline: Duration)
    async throws(StoreError) -> HeldGrant?
  {
    let sentAt = time.now
    switch try await store.renew(key, token: grant.token, as: holder, deadline: deadline) {
    case .alive: return HeldGrant(token: grant.token, validUntil: sentAt + store.staleAfter)
    case .lost(let overLength):
      logger.warning(
        "permit was reclaimed", metadata: ["overLengthSeconds": "\(overLength.inSeconds)"])
      return nil
    }
  }

  func ownGrant(of pod: SidecarConfiguration, expecting token: Token?, deadline: Duration)
    async throws(StoreError)
    -> LockRecord?
  {
    for token in token == nil ? [nil] : [token, nil] {
      let permits = try await store.permits(key, token: token, deadline: deadline)
      let records = permits.map { LockRecord(token: $0.token, holder: $0.holder) }
      if let own = records.first(where: pod.owns) { return own }
    }
    return nil
  }

  func demand(deadline: Duration) async throws(StoreError) -> FailureDetector.Demand {
    let counts = try await store.counts(key, deadline: deadline)
    if counts.waiting > 0 { return .awaited }
    return counts.inFlight == 0 ? .unused : .taken
  }

  /// Requests a permit, but only if `counts` shows that one may be free. Otherwise every waiter would contend
  /// for the lock around the semaphore, and delay the Pods that run without a permit.
  ///
  /// - Returns: Nil if the store failed.
  private func request(_ counts: SemaphoreCounts, ahead: Int, as holder: Holder) async throws
    -> Semaphore.Acquisition?
  {
    let free = max(counts.free, length(counts) - (counts.inFlight - counts.stale))
    guard free > ahead else { return .exhausted(counts) }
    do throws(SemaphoreError) {
      // This is not hedged, because the clean-up after a failed hedge could release the permit.
      return try await semaphore.acquire(
        key, length: length(counts), lockTTL: settings.lockTTL, as: holder,
        lifetime: store.staleAfter, ahead: ahead, deadline: time.now + HedgedRequest.timeout)
    } catch {
      try Task.checkCancellation()
      logger.warning("permit could not be requested", metadata: ["reason": "\(error)"])
      return nil
    }
  }

  /// The number of permits. The stored value wins, so that a Pod from an older template does not
  /// undo a change by a newer Pod or by an operator.
  private func length(_ counts: SemaphoreCounts) -> Int { counts.length ?? settings.length }
}
