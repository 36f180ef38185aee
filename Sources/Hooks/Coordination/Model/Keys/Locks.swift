package import Core
package import PodContract

/// The ``KeyStore`` of a ``LockStore``.
package struct Locks: KeyStore {
  private let store: any LockStore
  private let time: any TimeSource

  /// - Parameter time: The store's clock.
  package init(_ store: any LockStore, time: any TimeSource = SystemTime()) {
    self.store = store
    self.time = time
  }

  package var resource: ResourceKind { .lock }
  package var backend: any KeyBackend { store }

  package func acquire(
    _ key: NamespacedKey, length: Int, as holder: Holder, _ terms: ClaimTerms, deadline: Duration
  ) async throws -> KeyAcquisition {
    switch try await store.claim(key, as: holder, terms, deadline: deadline) {
    case .granted(let grant): return .granted(grant.token, fencingToken: grant.fencingToken)
    case .taken(let owner) where owner.isWaiting:
      var record = KeyRecord(grants: [], waiters: owner.record.holder.map { [$0] } ?? [])
      record.waitingCount = 1
      record.pauseReason = owner.pauseReason
      return .refused(record)
    case .taken(let owner): return .refused(KeyRecord(grants: [.init(owner)], waiters: []))
    case .outdated: return .refused(KeyRecord(grants: [], waiters: []))
    }
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    store.releaseInBackground(key, token: token, podUID: podUID)
  }

  package func read(_ key: NamespacedKey, _ scope: KeyRecord.Scope, deadline: Duration)
    async throws(StoreError) -> KeyRecord
  {
    let lock =
      scope == .recent
      ? try await store.inspectRecent(key, deadline: deadline)
      : try await store.inspect(key, deadline: deadline)
    return KeyRecord(lock, now: time.now)
  }

  package func grants(_ key: NamespacedKey, token: Token?, deadline: Duration)
    async throws(StoreError) -> [KeyRecord.Grant]
  {
    try await read(key, .current, deadline: deadline).grants.filter {
      $0.token == token ?? $0.token
    }
  }

  package func setLength(_ length: Int, of key: NamespacedKey, deadline: Duration) {}

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) {
    _ = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
  }

  package func directRenewer(of key: NamespacedKey) -> Holder? { store.directRenewer(of: key) }

  package func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)
  {
    try await store.revokeCredentials(key, podUID: podUID, deadline: deadline)
  }
}
