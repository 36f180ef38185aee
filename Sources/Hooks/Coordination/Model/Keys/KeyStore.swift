package import PodContract

/// Keeps the locks or the semaphores of one hook. A lock is a semaphore with one permit here.
///
/// Admission, the controller, `status` and the operator's page use only this. ``Locks`` and ``Semaphores``
/// translate it for the stores, which alone know their layouts.
///
/// Each call returns or throws by its `deadline`, which is on the store's `TimeSource`. Unless stated
/// otherwise, it throws ``StoreError`` if the store cannot tell.
package protocol KeyStore: Sendable {
  var resource: ResourceKind { get }
  /// The store that has the grants. It must be running.
  var backend: any KeyBackend { get }

  /// Acquires a grant, if fewer than `length` are held or awaited. The caller does not join the wait queue.
  ///
  /// - Parameters:
  ///   - key: The lock or semaphore.
  ///   - length: Becomes the number of a semaphore's permits.
  ///   - holder: Without a `podUID`, the grant is a *claim*, which a sidecar binds to its Pod later.
  ///   - terms: How long the grant lasts without a renewal, and the Pod's `expiration`.
  ///   - deadline: When the call fails at the latest.
  /// - Throws: ``StoreError`` or ``SemaphoreError``. A grant that the call may have taken is released.
  func acquire(
    _ key: NamespacedKey, length: Int, as holder: Holder, _ terms: ClaimTerms, deadline: Duration
  ) async throws -> KeyAcquisition

  /// Schedules a release and returns at once, even in a cancelled task.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Reads a key without changing anything.
  func read(_ key: NamespacedKey, _ scope: KeyRecord.Scope, deadline: Duration)
    async throws(StoreError) -> KeyRecord

  /// Reads all grants of a key, or only the one with `token`. The oldest renewal comes first.
  func grants(_ key: NamespacedKey, token: Token?, deadline: Duration)
    async throws(StoreError) -> [KeyRecord.Grant]

  /// Sets the number of a semaphore's permits. A lock always has one.
  func setLength(_ length: Int, of key: NamespacedKey, deadline: Duration) async throws(StoreError)

  /// Takes or renews a place in the wait queue, without acquiring.
  func joinWaitQueue(_ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration)
    async throws(StoreError)

  /// See ``LockStore/directRenewer(of:)``.
  func directRenewer(of key: NamespacedKey) -> Holder?

  /// See ``LockStore/revokeCredentials(_:podUID:deadline:)``.
  func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)
}

extension KeyStore {
  /// See ``HolderStore/release(_:token:podUID:deadline:)``.
  package func release(_ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration)
    async throws(StoreError) -> Bool
  {
    try await backend.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  /// See ``KeyBackend/keys(deadline:)``.
  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    try await backend.keys(deadline: deadline)
  }

  package func leaveWaitQueue(_ key: NamespacedKey, _ waiter: Waiter, deadline: Duration)
    async throws(StoreError)
  {
    try await backend.leaveWaitQueue(key, waiter, deadline: deadline)
  }
}

/// The durations that apply to an acquisition at admission.
package struct ClaimTerms: Sendable {
  /// How long the claim lasts if no sidecar takes it over.
  let lifetime: Duration
  /// The Pod's own. In Redis, it limits the lock around a semaphore, and the pause after a restart.
  let expiration: Duration

  package init(lifetime: Duration, expiration: Duration) {
    self.lifetime = lifetime
    self.expiration = expiration
  }
}

/// The result of an attempt to acquire a lock or a permit.
package enum KeyAcquisition: Sendable {
  /// The fencing token increases with each acquisition of a lock. Permits have none.
  case granted(Token, fencingToken: UInt64?)
  /// Nothing is free. The record is a ``KeyRecord/Scope/summary``.
  case refused(KeyRecord)
}
