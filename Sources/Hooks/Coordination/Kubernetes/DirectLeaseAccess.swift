import Core
package import Kubernetes
package import PodContract

/// The webhook's part in the requests that holders send to the API server. See ``HolderLease``.
package protocol DirectLeaseAccess: Sendable {
  /// The Lease that keeps this lock or semaphore.
  func lease(of key: NamespacedKey) -> HolderLease

  /// Tries a renewal, as a dry run, of a Lease that `token` must not be able to change.
  ///
  /// - Throws: If the API server gave no verdict.
  func checkPolicy(with token: ServiceAccountToken) async throws(KubernetesError) -> PolicyVerdict
}

/// Whether the admission policy limits what a sidecar's token can do to Leases.
package enum PolicyVerdict: Sendable, Equatable {
  case enforced
  /// The token can change any Lease.
  case missing
  /// Something else refused the token, for this reason.
  case unusable(String)
}

extension LeaseStorage: DirectLeaseAccess {
  /// What the admission policy says when it refuses a token.
  private static var policyMessage: String { "only a holder may change this Lease" }

  package func lease(of key: NamespacedKey) -> HolderLease {
    HolderLease(namespace: configuration.namespace, name: layout.name(of: key))
  }

  package func checkPolicy(
    with token: ServiceAccountToken
  ) async throws(KubernetesError) -> PolicyVerdict {
    let name = layout.name(of: try await probeKey())
    do throws(KubernetesError) {
      _ = try await client.renew(name, at: 0, token: token.text, isDryRun: true)
      return .missing
    } catch {
      // That includes a Lease that was just deleted as unused.
      guard error.kind == .forbidden else { throw KubernetesError(.unreachable, error.message) }
      return error.message.contains(Self.policyMessage) ? .enforced : .unusable(error.message)
    }
  }
}

extension LeaseSemaphoreStore {
  package var directAccess: any DirectLeaseAccess { storage }
  package var watch: any LeaseWatch { storage }

  /// Returns the permits, the waiters and the length with one read.
  ///
  /// - Parameters:
  ///   - key: The semaphore.
  ///   - allowsCached: Whether the result may be a few seconds old, which usually saves the request.
  ///   - deadline: When to give up, on the store's `TimeSource`.
  /// - Throws: `StoreError` if the Lease cannot be read in time.
  package func inspect(
    _ key: NamespacedKey, allowsCached: Bool, deadline: Duration
  ) async throws(StoreError) -> (permits: [Permit], waiters: [Holder], counts: SemaphoreCounts) {
    let state =
      allowsCached
      ? try await storage.readRecent(key, deadline: deadline)
      : try await storage.read(key, deadline: deadline)
    let now = time.now
    return (
      state.permits(staleAfter: staleAfter, now: now), state.waitQueue.waitingPods(now: now),
      state.counts(staleAfter: staleAfter, now: now)
    )
  }
}

extension LeaseLockStore {
  package var directAccess: any DirectLeaseAccess { storage }
  package var watch: any LeaseWatch { storage }

  /// Reads a lock as it was a few seconds ago or later, usually without a request.
  ///
  /// - Throws: `StoreError` if the watch is outdated, and the Lease cannot be read in time.
  package func inspectRecent(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try await storage.readRecent(key, deadline: deadline).snapshot(now: time.now)
  }

  /// Whether the watch last showed the lock as held. This sends no request.
  func isCachedAsHeld(_ key: NamespacedKey) -> Bool {
    storage.cache[key]?.state.ownership(now: time.now) != nil
  }

  /// The holder, if it may keep its lock without the store API's renewals, as the watch last showed
  /// it: it has tokens for the API server, or a witness. This sends no request.
  package func directRenewer(of key: NamespacedKey) -> ObjectReference? {
    guard let owner = storage.cache[key]?.state.owner, let uid = owner.holder.podUID,
      owner.credentialIDs != nil || owner.witness != nil && owner.isRevoked != true
    else { return nil }
    return ObjectReference(namespace: key.namespace, name: owner.holder.pod, uid: uid)
  }

  /// Ends the direct renewals and the promises of this Pod's lock. It stays until it expires.
  ///
  /// - Parameters:
  ///   - key: The lock.
  ///   - podUID: Nothing changes unless this Pod holds the lock.
  ///   - deadline: When to give up, on the store's `TimeSource`.
  /// - Throws: `StoreError` if the Lease cannot be read or written in time.
  package func revokeCredentials(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    try await storage.update(key, deadline: deadline) { state, _ in
      guard state.owner?.holder.podUID == podUID else { return }
      state.owner?.credentialIDs = nil
      state.owner?.isRevoked = true
    }
  }
}
