import Coordination
import PodContract

/// Passes a sidecar's calls on to its store, and reports each response that denies it its lock.
struct ObservedLockStore: LockHolderStore {
  let base: any LockHolderStore
  let onLoss: @Sendable (Token) -> Void

  var hasReliableWatch: Bool { base.hasReliableWatch }

  func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let result = try await base.renew(key, grant, as: holder, ttl: ttl, deadline: deadline)
    if case .notHeld = result { onLoss(grant.token) }
    return result
  }

  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await base.acquire(key, as: holder, ttl: ttl, waiter: waiter, deadline: deadline)
  }

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await base.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  func inspect(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> LockSnapshot {
    try await base.inspect(key, deadline: deadline)
  }

  func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await base.leaveWaitQueue(key, waiter, deadline: deadline)
  }

  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await base.watchWaitQueue(key, waiter, onWakeup: onWakeup)
  }

  func run() async throws { try await base.run() }
}
