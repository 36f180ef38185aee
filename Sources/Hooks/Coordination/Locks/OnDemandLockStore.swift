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

  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await started.leaveLine(key, waiter, deadline: deadline)
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    await started.watchLine(key, waiter, onTurn: onTurn)
  }

  package func extend(
    _ key: NamespacedKey, _ lease: LockLease.Known, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    try await started.extend(key, lease, as: holder, ttl: ttl, deadline: deadline)
  }

  package func recordOpened(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await started.recordOpened(key, token: token, podUID: podUID, deadline: deadline)
  }

  package func forgetOpened(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    try await started.forgetOpened(key, podUID: podUID, deadline: deadline)
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await started.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  package func giveBack(_ key: NamespacedKey, token: Token, podUID: String?) {
    started.giveBack(key, token: token, podUID: podUID)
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

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await started.findings(deadline: deadline)
  }
}
