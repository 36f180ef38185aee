import Core
package import Kubernetes
package import PodContract

/// The webhook's part in direct renewals. See ``LockLease``.
extension LeaseLockStore {
  /// What the admission policy says when it refuses a token.
  private static let policyMessage = "only the lock's holder may renew this Lease"

  /// The Lease that keeps this lock.
  package func lease(of key: NamespacedKey) -> LockLease {
    LockLease(namespace: storage.configuration.namespace, name: storage.layout.name(of: key))
  }

  /// Tries a renewal, as a dry run, of a Lease that `token` must not be able to change.
  ///
  /// - Returns: Nil if the admission policy refused it, and otherwise what happened instead.
  /// - Throws: If the API server gave no verdict.
  package func policyProblem(
    for token: ServiceAccountToken
  ) async throws(KubernetesError) -> String? {
    let name = storage.layout.name(of: try await storage.probeKey())
    do throws(KubernetesError) {
      _ = try await storage.client.renew(
        name, at: time.unixMilliseconds, token: token.text, isDryRun: true)
      return "the admission policy for renewals is not enforced"
    } catch {
      // That includes a Lease that was just deleted as unused.
      guard error.kind == .forbidden else { throw KubernetesError(.unreachable, error.message) }
      return error.message.contains(Self.policyMessage) ? nil : error.message
    }
  }

  /// The Pods that may renew their locks directly, as the watch last showed them.
  package var directRenewers: [(key: NamespacedKey, pod: PodReference)] {
    storage.cache.all.compactMap { key, entry in
      guard let owner = entry.state.owner, owner.credentialIDs != nil, let uid = owner.holder.podUID
      else { return nil }
      return (key, PodReference(namespace: key.namespace, name: owner.holder.pod, uid: uid))
    }
  }

  /// Ends the direct renewals of this Pod's lock. The lock itself stays until it expires.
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
      if state.owner?.holder.podUID == podUID { state.owner?.credentialIDs = nil }
    }
  }
}
