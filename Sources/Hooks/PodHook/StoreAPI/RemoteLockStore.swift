import Coordination
import Core
import JSON

/// The lock store of a sidecar with `--lock-mode kubernetes`, which is the webhook's store API.
///
/// If the response to an acquisition is lost, the lock stays with this Pod, and the sidecar takes it
/// over at its next poll. Snapshots have no waiters.
struct RemoteLockStore: LockStore {
  let client: StoreAPIClient

  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let ttl = holder.podUID == nil ? min(ttl, StoreRequest.maximumUnboundTTL) : ttl
    let validUntil = client.time.now + ttl.minusClockDrift
    let request = StoreRequest(key: key, holder: holder, ttl: ttl, waiter: waiter)
    return try await client.call(.acquire, request, deadline: deadline) {
      json -> LockAcquisition? in
      if let lease = StoreWire.lease(json["lease"], validUntil: validUntil) {
        return .granted(lease)
      }
      return StoreWire.ownership(json["owner"]).map { .taken($0) }
    }
  }

  func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await client.call(.leaveLockQueue, .init(key: key, waiter: waiter), deadline: deadline)
  }

  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await client.watch(.watchLockQueue, .init(key: key, waiter: waiter), onWakeup: onWakeup)
  }

  func extend(
    _ key: NamespacedKey, _ lease: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    let validUntil = client.time.now + ttl.minusClockDrift
    let request = StoreRequest(
      key: key, token: lease.token, holder: holder, ttl: ttl, hasStartRecord: lease.hasStartRecord)
    return try await client.call(.extend, request, deadline: deadline) { json -> LockExtension? in
      if let lease = StoreWire.lease(json["lease"], validUntil: validUntil) {
        return .extended(lease)
      }
      return json["owner"].map { .notHeld(StoreWire.ownership($0)) }
    }
  }

  func writeStartRecord(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await client.call(
      .writeStartRecord, .init(key: key, token: token, podUID: podUID), deadline: deadline)
  }

  func deleteStartRecord(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    try await client.call(.deleteStartRecord, .init(key: key, podUID: podUID), deadline: deadline)
  }

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await client.call(
      .releaseLock, .init(key: key, token: token, podUID: podUID), deadline: deadline)
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    client.sendInBackground(.releaseLock, .init(key: key, token: token, podUID: podUID))
  }

  func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try await client.call(
      .inspect, .init(key: key, podUID: podUID), deadline: deadline, decode: StoreWire.snapshot)
  }

  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    throw client.unsupported()
  }

  func check(deadline: Duration) async throws(StoreError) { throw client.unsupported() }
  func run() async throws { await client.run() }
}
