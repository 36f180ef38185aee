package import Coordination
import Core
package import PodContract

/// The lock store of a sidecar with `--lock-mode kubernetes`, which is the webhook's store API.
///
/// If the response to an acquisition is lost, the lock stays with this Pod until the sidecar finds
/// it at its next poll. Snapshots have no waiters.
package struct RemoteLockStore: LockHolderStore {
  private let client: StoreAPIClient

  package init(client: StoreAPIClient) { self.client = client }

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let validUntil = client.time.now + ttl.minusClockDrift
    let request = StoreRequest(key: key, holder: holder, ttl: ttl.inMilliseconds, waiter: waiter)
    return try await client.call(.acquire, request, deadline: deadline) {
      response -> LockAcquisition? in
      if let grant = response.grant(validUntil: validUntil) { return .granted(grant) }
      return response.owner.map { .taken($0.value) }
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await client.call(.leaveLockQueue, .init(key: key, waiter: waiter), deadline: deadline)
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await client.watch(.watchLockQueue, .init(key: key, waiter: waiter), onWakeup: onWakeup)
  }

  package func extend(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    let validUntil = client.time.now + ttl.minusClockDrift
    let request = StoreRequest(
      key: key, token: grant.token, holder: holder, ttl: ttl.inMilliseconds)
    let response = try await client.call(.extend, request, deadline: deadline)
    if let grant = response.grant(validUntil: validUntil) { return .extended(grant) }
    return .notHeld(response.owner?.value)
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let request = StoreRequest(key: key, token: token, podUID: podUID)
    return try await client.call(.releaseLock, request, deadline: deadline) { $0.done }
  }

  package func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try await client.call(.inspect, .init(key: key), deadline: deadline) { response in
      response.fencingToken.map { LockSnapshot(owner: response.owner?.value, fencingToken: $0) }
    }
  }

  package func run() async throws { await client.run() }
}
