import Core
import Glibc

/// A distributed counting semaphore, which limits how many Pods run at once.
///
/// It follows the protocol that other implementations use: under a distributed lock, reconcile the
/// queue of free permits (reclaim those of dead holders and apply the requested number), then pop a
/// permit. Concurrent calls for a key share one reconciliation, so a burst of a hundred Pods takes
/// the lock only a few times.
package final class Semaphore: Sendable {
  /// The result of an attempt to acquire a permit.
  package enum Acquisition: Sendable {
    case granted(Token)
    /// No permit is available. The payload is the most recent counts.
    case exhausted(SemaphoreCounts)
  }

  /// The delays between attempts to take the lock. Jitter separates competing replicas.
  private static let lockBackoff = Backoff(.milliseconds(5) ... .milliseconds(50), jitter: 0.5...1)
  /// How long to wait for the lock's release before continuing it in the background. This bounds
  /// the delay that an unavailable store server causes.
  private static let unlockTimeout = Duration.milliseconds(100)

  package let store: any SemaphoreStore
  private let locks: any LockStore
  private let name: String
  private let time: any MonotonicTime
  let coalescer: RequestCoalescer

  /// Creates a semaphore.
  ///
  /// - Parameters:
  ///   - store: The store of the permits.
  ///   - locks: The store of the lock that guards reconciliation. The lock has the semaphore's key.
  ///   - name: The owner name that other clients see while this one holds the lock.
  ///   - time: The clock that deadlines refer to.
  package init(
    store: any SemaphoreStore, locks: any LockStore, name: String,
    time: any MonotonicTime = SystemTime()
  ) {
    self.store = store
    self.locks = locks
    self.name = name
    self.time = time
    coalescer = RequestCoalescer(time: time)
  }

  /// Acquires a permit if one is available. It waits for the semaphore's lock, but not for a
  /// permit.
  ///
  /// If the call fails or is cancelled, a permit that it may have taken is released.
  ///
  /// - Parameters:
  ///   - key: The semaphore.
  ///   - length: The number of permits. If callers disagree, the last value wins.
  ///   - lockTTL: How long the lock lives if this process crashes.
  ///   - holder: The Pod that the permit is for.
  ///   - lifetime: How long the permit lives without a heartbeat.
  ///   - ahead: The number of waiters ahead of the caller, or nil to rank behind all of them.
  ///   - deadline: When the call fails at the latest.
  package func acquire(
    _ key: NamespacedKey, length: Int, lockTTL: Duration, as holder: Holder, lifetime: Duration,
    ahead: Int? = nil, deadline: Duration
  ) async throws(SemaphoreError) -> Acquisition {
    let reconciliation = try await reconcile(
      key, length: length, lockTTL: lockTTL, deadline: deadline)
    // Release the lock concurrently with taking the permit.
    async let unlocked: Void = unlock(
      key, reconciliation.lock, until: min(deadline, time.now + Self.unlockTimeout))
    do throws(SemaphoreError) {
      let result = try await popPermit(
        key, length: length, after: reconciliation.counts, ahead: ahead, as: holder,
        lifetime: lifetime,
        deadline: deadline)
      await unlocked
      return result
    } catch {
      await unlocked
      throw error
    }
  }

  /// Changes the number of permits without acquiring one. The next Pod's length overrides it.
  package func resize(
    _ key: NamespacedKey, to length: Int, lockTTL: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> SemaphoreCounts {
    let reconciliation = try await reconcile(
      key, length: length, lockTTL: lockTTL, deadline: deadline)
    await unlock(key, reconciliation.lock, until: deadline)
    return reconciliation.counts
  }

  private func popPermit(
    _ key: NamespacedKey, length: Int, after counts: SemaphoreCounts, ahead: Int?,
    as holder: Holder, lifetime: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> Acquisition {
    let length = counts.length ?? length
    if counts.free <= ahead ?? counts.waiting || counts.inFlight >= length {
      return .exhausted(counts)
    }
    do throws(StoreError) {
      let token = try await store.pop(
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

  /// Reconciles under the semaphore's lock, or shares a concurrent caller's result.
  ///
  /// - Returns: The counts, and the lock's token if this call was the leader and must release it.
  private func reconcile(
    _ key: NamespacedKey, length: Int, lockTTL: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> (counts: SemaphoreCounts, lock: Token?) {
    switch await coalescer.role(of: key, length: length, deadline: deadline) {
    case .follower(let result): return (try result.get(), nil)
    case .leader: break
    }
    do throws(SemaphoreError) {
      let lock = try await lock(key, for: lockTTL, deadline: deadline)
      do throws(StoreError) {
        let counts = try await store.reconcile(
          key, length: coalescer.closeBatch(key) ?? length, deadline: deadline)
        coalescer.completeBatch(key, counts)
        return (counts, lock)
      } catch {
        locks.releaseInBackground(key, token: lock, podUID: nil)
        throw SemaphoreError.store(error)
      }
    } catch {
      coalescer.fail(key, error, deadline: deadline)
      throw error
    }
  }

  /// Releases the lock and lets the next reconciliation start.
  private func unlock(_ key: NamespacedKey, _ lock: Token?, until deadline: Duration) async {
    guard let lock else { return }
    do throws(StoreError) {
      _ = try await locks.release(key, token: lock, podUID: nil, deadline: deadline)
    } catch {
      locks.releaseInBackground(key, token: lock, podUID: nil)
    }
    coalescer.finish(key)
  }

  /// Acquires the semaphore's lock, retrying while another client holds it.
  private func lock(
    _ key: NamespacedKey, for lockTTL: Duration, deadline: Duration
  ) async throws(SemaphoreError) -> Token {
    let holder = Holder(pod: "", owner: name, since: Glibc.time(nil))
    var backoff = Self.lockBackoff
    var owner: LockOwnership?
    while true {
      do throws(StoreError) {
        let acquisition = try await locks.acquire(
          key, as: holder, ttl: lockTTL, deadline: deadline)
        switch acquisition {
        case .granted(let lease): return lease.token
        case .taken(let other): owner = other
        }
      } catch {
        // If the deadline interrupted a retry, report the lock's owner and not the timeout.
        guard let owner, error.kind == .noQuorum, RequestCoalescer.isAtDeadline(deadline, time.now)
        else {
          throw .store(error)
        }
        throw .lockHeld(key, by: owner.record, timeLeft: owner.timeLeft)
      }
      if let other = owner?.record.holder, !other.pod.isEmpty || other.podUID != nil {
        throw .foreignLock(key, by: other)
      }
      coalescer.recordOwner(owner, of: key)
      let delay = backoff.next()
      guard time.now + delay < deadline, (try? await time.sleep(for: delay)) != nil else {
        if Task.isCancelled { throw .store(.cancelled(key)) }
        throw RequestCoalescer.timeoutError(key, owner)
      }
    }
  }
}
