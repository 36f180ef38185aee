import ServiceLifecycle

/// Wraps a lock store so that it connects only on first use.
///
/// A cluster may have thousands of sidecars, and few of them ever take a lock.
package final class OnDemandLockStore: LockStore {
  private let store: any LockStore
  private let firstUse: AsyncStream<Void>
  private let firstUseContinuation: AsyncStream<Void>.Continuation

  package init(_ store: any LockStore) {
    self.store = store
    (firstUse, firstUseContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  /// The wrapped store. Accessing it starts the store.
  private var started: any LockStore {
    firstUseContinuation.yield()
    return store
  }

  package func run() async throws {
    let isNeeded = await cancelWhenGracefulShutdown { [firstUse] in
      for await _ in firstUse { return true }
      return false
    }
    if isNeeded { try await store.run() }
  }

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await started.acquire(key, as: holder, ttl: ttl, waiter: waiter, deadline: deadline)
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await started.leaveWaitQueue(key, waiter, deadline: deadline)
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await started.watchWaitQueue(key, waiter, onWakeup: onWakeup)
  }

  package func extend(
    _ key: NamespacedKey, _ lease: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    try await started.extend(key, lease, as: holder, ttl: ttl, deadline: deadline)
  }

  package func writeStartRecord(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await started.writeStartRecord(key, token: token, podUID: podUID, deadline: deadline)
  }

  package func deleteStartRecord(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    try await started.deleteStartRecord(key, podUID: podUID, deadline: deadline)
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await started.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    started.releaseInBackground(key, token: token, podUID: podUID)
  }

  package func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try await started.inspect(key, podUID: podUID, deadline: deadline)
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    try await started.keys(deadline: deadline)
  }

  package func check(deadline: Duration) async throws(StoreError) {
    try await started.check(deadline: deadline)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    await started.members(deadline: deadline)
  }

  /// Returns problems in the store's configuration, such as an eviction policy that can drop locks.
  package func findings(deadline: Duration) async -> [StoreFinding] {
    await started.findings(deadline: deadline)
  }
}
