package import Core
package import PodContract

/// A distributed counting semaphore, which limits how many Pods run at once.
///
/// To acquire a permit, it reconciles the queue of free permits (reclaims those of dead holders and
/// applies the requested number), then acquires one. Concurrent calls for a key share one
/// reconciliation, so a burst of a hundred Pods causes only a few.
///
/// Each step is atomic in every store. Permits in Redis can be shared with other implementations,
/// whose steps are not, so there the reconciliation runs under the distributed lock that they use.
package final class Semaphore: RunnableStore {
  /// The result of an attempt to acquire a permit.
  package enum Acquisition: Sendable {
    /// The caller now holds the permit with this token.
    case granted(Token)
    /// No permit is available. The payload is the most recent counts.
    case exhausted(SemaphoreCounts)
  }

  /// How long to wait for the lock's release before continuing it in the background. This bounds
  /// the delay that an unavailable store server causes.
  private static let unlockTimeout = Duration.milliseconds(100)

  /// The store of the permits, for renewals, releases and reads.
  package let store: any PermitHolderStore
  private let lock: ReconciliationLock?
  private let time: any TimeSource
  let coalescer: RequestCoalescer

  /// Creates a semaphore.
  ///
  /// - Parameters:
  ///   - store: The store of the permits.
  ///   - locks: The store of the lock that guards reconciliation, or nil to take no lock. Only
  ///     permits in Redis need it. The lock has the semaphore's key.
  ///   - name: The owner name that other clients see while this one holds the lock.
  ///   - time: The clock that deadlines refer to.
  package init(
    store: any PermitHolderStore, locks: (any LockStore)? = nil, name: String = "",
    time: any TimeSource = SystemTime()
  ) {
    self.store = store
    self.time = time
    lock = locks.map { ReconciliationLock(store: $0, name: name, time: time) }
    coalescer = RequestCoalescer(time: time)
  }

  /// Runs the store of the permits, and the lock store from its first use. A process that runs both
  /// stores itself must not call this.
  package func run() async throws {
    try await withThrowingDiscardingTaskGroup { group in
      if let lock { group.addTask { try await lock.run() } }
      try await store.run()
    }
  }

  /// Acquires a permit if one is available. It waits for the semaphore's lock, but not for a
  /// permit.
  ///
  /// If the call fails or is cancelled, a permit that it may have taken is released.
  ///
  /// - Parameters:
  ///   - key: The semaphore.
  ///   - length: The number of permits. If callers disagree, the last value wins.
  ///   - lockTTL: How long the lock, if there is one, lives if this process crashes. More than 5
  ///     seconds count as 5.
  ///   - holder: The Pod that the permit is for.
  ///   - lifetime: How long the permit lives without a renewal.
  ///   - ahead: The number of waiters ahead of the caller, or nil to rank behind all of them.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The permit's token, or the counts if no permit is available.
  /// - Throws: ``SemaphoreError`` if a store fails or the lock is not free before the deadline.
  package func acquire(
    _ key: NamespacedKey, length: Int, lockTTL: Duration, as holder: Holder, lifetime: Duration,
    ahead: Int? = nil, deadline: Duration
  ) async throws(SemaphoreError) -> Acquisition {
    let reconciliation = try await reconcile(
      key, length: length, lockTTL: lockTTL, deadline: deadline)
    // Release the lock concurrently with taking the permit.
    async let finished: Void = finish(
      key, after: reconciliation, until: min(deadline, time.now + Self.unlockTimeout))
    do throws(SemaphoreError) {
      let result = try await acquirePermit(
        key, length: length, after: reconciliation.counts, ahead: ahead, as: holder,
        lifetime: lifetime, deadline: deadline)
      await finished
      return result
    } catch {
      await finished
      throw error
    }
  }

  /// Changes the number of permits without acquiring one.
  ///
  /// - Returns: The counts after the change.
  /// - Throws: ``SemaphoreError`` if a store fails or the lock is not free before the deadline.
  package func resize(
    _ key: NamespacedKey, to length: Int, lockTTL: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> SemaphoreCounts {
    let reconciliation = try await reconcile(
      key, length: length, lockTTL: lockTTL, deadline: deadline)
    await finish(key, after: reconciliation, until: deadline)
    return reconciliation.counts
  }

  private func acquirePermit(
    _ key: NamespacedKey, length: Int, after counts: SemaphoreCounts, ahead: Int?,
    as holder: Holder, lifetime: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> Acquisition {
    let length = counts.length ?? length
    if counts.free <= ahead ?? counts.waiting || counts.inFlight >= length {
      return .exhausted(counts)
    }
    do throws(StoreError) {
      let token = try await store.acquire(
        key, length: length, ahead: ahead, as: holder, lifetime: lifetime, deadline: deadline)
      guard let token else {
        // Other callers that shared the reconciliation took the last permits.
        return .exhausted(try await store.counts(key, deadline: deadline))
      }
      if Task.isCancelled {
        store.releaseInBackground(key, token: token, podUID: holder.podUID)
        throw .cancelled(key)
      }
      return .granted(token)
    } catch {
      throw .store(error)
    }
  }

  // MARK: Reconciling

  private struct Reconciliation: Sendable {
    let counts: SemaphoreCounts
    /// Whether this call reconciled, and did not share another caller's result.
    var isLeader = false
    var lockToken: Token?
  }

  /// Reconciles, or shares a concurrent caller's result. The caller must then call `finish`.
  private func reconcile(
    _ key: NamespacedKey, length: Int, lockTTL: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> Reconciliation {
    switch await coalescer.role(of: key, length: length, deadline: deadline) {
    case .follower(let result): return Reconciliation(counts: try result.get())
    case .leader: break
    }
    do throws(SemaphoreError) {
      let token = try await lock?.acquire(key, ttl: lockTTL, deadline: deadline) {
        coalescer.recordOwner($0, of: key)
      }
      do throws(StoreError) {
        let counts = try await store.reconcile(
          key, length: coalescer.closeBatch(key) ?? length, deadline: deadline)
        coalescer.completeBatch(key, counts)
        return Reconciliation(counts: counts, isLeader: true, lockToken: token)
      } catch {
        if let token { lock?.releaseInBackground(key, token: token) }
        throw SemaphoreError.store(error)
      }
    } catch {
      coalescer.fail(key, error, deadline: deadline)
      throw error
    }
  }

  /// Releases the lock and lets the next reconciliation start.
  private func finish(
    _ key: NamespacedKey, after reconciliation: Reconciliation, until deadline: Duration
  ) async {
    guard reconciliation.isLeader else { return }
    if let token = reconciliation.lockToken {
      await lock?.release(key, token: token, deadline: deadline)
    }
    coalescer.finish(key)
  }
}
