package import Core
package import PodContract

/// The ``KeyStore`` of a ``SemaphoreStore``.
package struct Semaphores: KeyStore {
  /// Acquires the permits.
  package let semaphore: Semaphore
  private let store: any SemaphoreStore

  /// - Parameters:
  ///   - store: Keeps the permits.
  ///   - locks: Keeps the lock around each semaphore, if `store` needs one.
  ///   - name: The owner that other clients see while this one holds that lock.
  ///   - time: The stores' clock.
  package init(
    _ store: any SemaphoreStore, locks: (any LockStore)? = nil, name: String = "",
    time: any TimeSource = SystemTime()
  ) {
    self.store = store
    semaphore = Semaphore(
      store: store, locks: store.traits.sharesPermits ? locks : nil, name: name, time: time)
  }

  package var resource: ResourceKind { .permit }
  package var backend: any KeyBackend { store }

  package func acquire(
    _ key: NamespacedKey, length: Int, as holder: Holder, _ terms: ClaimTerms, deadline: Duration
  ) async throws -> KeyAcquisition {
    let result = try await semaphore.acquire(
      key, length: length, lockTTL: terms.expiration, as: holder,
      lifetime: min(terms.lifetime, store.staleAfter), deadline: deadline)
    return switch result {
    case .granted(let token): .granted(token, fencingToken: nil)
    case .exhausted(let counts): .refused(summary(counts))
    }
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    store.releaseInBackground(key, token: token, podUID: podUID)
  }

  package func read(_ key: NamespacedKey, _ scope: KeyRecord.Scope, deadline: Duration)
    async throws(StoreError) -> KeyRecord
  {
    if scope == .summary { return summary(try await store.counts(key, deadline: deadline)) }
    let snapshot = try await store.inspect(key, allowsCached: scope == .recent, deadline: deadline)
    return KeyRecord(snapshot, staleAfter: store.staleAfter)
  }

  package func grants(_ key: NamespacedKey, token: Token?, deadline: Duration)
    async throws(StoreError) -> [KeyRecord.Grant]
  {
    try await store.permits(key, token: token, deadline: deadline).map {
      KeyRecord.Grant($0, staleAfter: store.staleAfter)
    }
  }

  package func setLength(_ length: Int, of key: NamespacedKey, deadline: Duration)
    async throws(StoreError)
  {
    _ = try await store.reconcile(key, length: length, deadline: deadline)
  }

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) {
    _ = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
  }

  /// Only the webhook renews a permit.
  package func directRenewer(of key: NamespacedKey) -> Holder? { nil }
  package func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration) {}

  private func summary(_ counts: SemaphoreCounts) -> KeyRecord {
    let snapshot = SemaphoreSnapshot(counts, permits: counts.oldest.map { [$0] } ?? [])
    return KeyRecord(snapshot, staleAfter: store.staleAfter)
  }
}
