package import Coordination
import Core
package import Kubernetes
package import PodContract
import Synchronization

/// The semaphore store of a sidecar with `--lock-mode kubernetes`, which is the webhook's store
/// API. It lists only this Pod's permits, and its counts have no cumulative counters.
///
/// A failed acquisition may have taken a permit whose token never arrived. That permit is released before
/// the semaphore is read again, so that the Pod does not wait for its own permit. This relies on a
/// sidecar acquiring only while it holds no permit.
package final class RemoteSemaphoreStore: PermitHolderStore {
  package let staleAfter: Duration
  package let hasReliableWatch = true
  private let client: StoreAPIClient
  private let apiServer: KubernetesClient?
  /// The holder of each key's failed acquisition, until its permit is known not to be in flight.
  private let failedAcquisitions = Mutex<[NamespacedKey: Holder]>([:])

  /// - Parameters:
  ///   - apiServer: A client without credentials, for releases while the webhook fails.
  ///   - staleAfter: The webhook's `--stale-threshold-seconds`.
  package init(client: StoreAPIClient, apiServer: KubernetesClient? = nil, staleAfter: Duration) {
    self.apiServer = apiServer
    self.client = client
    self.staleAfter = staleAfter
  }

  package func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await undoFailedAcquisition(key, deadline: deadline)
    return try await client.call(.reconcile, .init(key: key, length: length), deadline: deadline) {
      $0.counts?.value
    }
  }

  package func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    try await undoFailedAcquisition(key, deadline: deadline)
    let request = StoreRequest(
      key: key, holder: holder, ttl: lifetime.inMilliseconds, length: length, ahead: ahead)
    do throws(StoreError) {
      return try await client.call(.acquirePermit, request, deadline: deadline).token
    } catch {
      failedAcquisitions.withLock { $0[key] = holder }
      throw error
    }
  }

  private func undoFailedAcquisition(_ key: NamespacedKey, deadline: Duration)
    async throws(StoreError)
  {
    guard let holder = failedAcquisitions.withLock({ $0[key] }) else { return }
    for permit in try await permits(key, deadline: deadline)
    where permit.holder?.claimID == holder.claimID {
      try await client.call(
        .releasePermit, .init(key: key, token: permit.token, podUID: holder.podUID),
        deadline: deadline)
    }
    failedAcquisitions.withLock { $0[key] = nil }
  }

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    try await undoFailedAcquisition(key, deadline: deadline)
    let request = StoreRequest(key: key, holder: holder, waiter: waiter)
    return try await client.call(.joinPermitQueue, request, deadline: deadline) {
      response -> (position: QueuePosition, counts: SemaphoreCounts)? in
      guard let position = response.position, let counts = response.counts else { return nil }
      return (position.value, counts.value)
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await client.call(.leavePermitQueue, .init(key: key, waiter: waiter), deadline: deadline)
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await client.watch(.watchPermitQueue, .init(key: key, waiter: waiter), onWakeup: onWakeup)
  }

  package func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    let request = StoreRequest(key: key, token: token, holder: holder)
    return try await client.call(.renewPermit, request, deadline: deadline) {
      response -> PermitRenewal? in
      if response.done == true { return .alive }
      return response.overLength.map { .lost(overLength: .milliseconds(max($0, 0))) }
    }
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await undoFailedAcquisition(key, deadline: deadline)
    let request = StoreRequest(key: key, token: token, podUID: podUID)
    return try await client.release(.releasePermit, request, orAt: apiServer, deadline: deadline)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    client.sendInBackground(.releasePermit, .init(key: key, token: token, podUID: podUID))
  }

  package func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await undoFailedAcquisition(key, deadline: deadline)
    return try await client.call(.counts, .init(key: key), deadline: deadline) {
      $0.counts?.value
    }
  }

  package func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    let request = StoreRequest(key: key, token: token)
    return try await client.call(.permit, request, deadline: deadline).permits?.first?.value
  }

  package func permits(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> [Permit]
  {
    try await client.call(.ownPermits, .init(key: key), deadline: deadline) {
      $0.permits?.map(\.value)
    }
  }

  package func run() async throws { await client.run() }
}
