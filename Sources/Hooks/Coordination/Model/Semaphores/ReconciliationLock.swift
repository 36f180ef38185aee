import Core
import PodContract
import ServiceLifecycle

/// The distributed lock under which a ``Semaphore`` reconciles permits that are kept in Redis.
struct ReconciliationLock: Sendable {
  /// The lock is needed for milliseconds. After a crash of its holder, it keeps free permits from everyone,
  /// so it must expire within the time of one admission.
  private static let maximumTTL = Duration.seconds(5)
  /// The delays between attempts to take the lock. Jitter separates competing replicas.
  private static let backoff = Backoff(.milliseconds(5) ... .milliseconds(50), jitter: 0.5...1)

  private let store: any LockStore
  private let name: String
  private let time: any TimeSource
  private let isUsed = Observed(false)

  /// - Parameter name: The owner name that other clients see while this one holds the lock.
  init(store: any LockStore, name: String, time: any TimeSource) {
    self.store = store
    self.name = name
    self.time = time
  }

  /// Runs the store from the first acquisition on. A cluster may have thousands of sidecars, and
  /// few of them ever take the lock.
  func run() async throws {
    try? await cancelWhenGracefulShutdown { try await isUsed.first { $0 ? () : nil } }
    if isUsed.current { try await store.run() }
  }

  /// Acquires the lock, retrying while another client holds it.
  ///
  /// - Parameters:
  ///   - ttl: Only a value below ``maximumTTL`` has an effect.
  ///   - onWait: Called with the lock's owner before each retry.
  func acquire(
    _ key: NamespacedKey, ttl: Duration, deadline: Duration, onWait: (LockOwnership?) -> Void
  ) async throws(SemaphoreError) -> Token {
    isUsed.update { $0 = true }
    let holder = Holder(pod: "", owner: name, since: time.unixSeconds)
    let ttl = min(ttl, Self.maximumTTL)
    var backoff = Self.backoff
    var owner: LockOwnership?
    while true {
      do throws(StoreError) {
        let acquisition = try await store.acquire(key, as: holder, ttl: ttl, deadline: deadline)
        if case .granted(let grant) = acquisition { return grant.token }
        if case .taken(let other) = acquisition { owner = other }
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
      onWait(owner)
      let delay = backoff.next()
      guard time.now + delay < deadline, (try? await time.sleep(for: delay)) != nil else {
        if Task.isCancelled { throw .store(.cancelled(key)) }
        throw RequestCoalescer.timeoutError(key, owner)
      }
    }
  }

  /// Releases the lock, and continues in the background if that fails.
  func release(_ key: NamespacedKey, token: Token, deadline: Duration) async {
    do throws(StoreError) {
      _ = try await store.release(key, token: token, podUID: nil, deadline: deadline)
    } catch {
      releaseInBackground(key, token: token)
    }
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token) {
    store.releaseInBackground(key, token: token, podUID: nil)
  }
}
