package import Coordination
import Core
import CoreMetrics
package import Kubernetes
import Metrics
package import PodContract

/// The lock store of a sidecar with `--lock-mode kubernetes`, which is the webhook's store API.
///
/// If the response to an acquisition is lost, the lock stays with this Pod until the sidecar finds
/// it at its next poll. Snapshots have only the first waiter.
package struct RemoteLockStore: LockHolderStore {
  /// How long a renewal waits for the webhook before it is also sent to the API server.
  private static let directRenewalDelay = Duration.seconds(1)

  package let hasReliableWatch = true
  private let client: StoreAPIClient
  private let apiServer: KubernetesClient?
  private let directRenewals = Counter(label: "lock_direct_renewals_total")

  /// - Parameter apiServer: A client without credentials, for renewals and releases while the
  ///   webhook fails.
  package init(client: StoreAPIClient, apiServer: KubernetesClient? = nil) {
    self.client = client
    self.apiServer = apiServer
  }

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
    guard let apiServer, client.credentials.canRenew else {
      return try await extendAtWebhook(key, grant, as: holder, ttl: ttl, deadline: deadline)
    }
    let time = client.time
    let delay = min(Self.directRenewalDelay, (deadline - time.now) / 3)
    let webhookFailed = WakeupSignal()
    let result = await withTaskGroup(of: (Result<LockExtension, StoreError>, isDirect: Bool).self) {
      group -> Result<LockExtension, StoreError> in
      defer { group.cancelAll() }
      group.addTask {
        do throws(StoreError) {
          let result = try await extendAtWebhook(
            key, grant, as: holder, ttl: ttl, deadline: deadline)
          return (.success(result), isDirect: false)
        } catch {
          webhookFailed.signal()
          return (.failure(error), isDirect: false)
        }
      }
      group.addTask {
        try? await webhookFailed.wait(timeout: delay, time: time)
        let result = await renewDirectly(key, grant.token, at: apiServer, deadline: deadline)
        return (result, isDirect: true)
      }
      var failures: [StoreError.MemberFailure] = []
      for await (result, isDirect) in group {
        if Task.isCancelled { return result }
        guard case .failure(let error) = result else {
          if isDirect, failures.isEmpty { client.recordOverdueCall() }
          return result
        }
        failures += error.failures
      }
      return .failure(StoreError(.noQuorum, key: key, quorum: 1, members: 2, failures: failures))
    }
    return try result.get()
  }

  /// A refusal is an error here, because only the webhook can tell that the lock is lost.
  private func renewDirectly(
    _ key: NamespacedKey, _ token: Token, at apiServer: KubernetesClient, deadline: Duration
  ) async -> Result<LockExtension, StoreError> {
    if Task.isCancelled { return .failure(.cancelled(key)) }
    let start = client.time.now
    do {
      let (fencingToken, ttl) = try await client.time.withDeadline(deadline) {
        try await client.credentials.sendDirectly {
          try await $0.lease.renew(token, at: $0.time, credential: $0.token, client: apiServer)
        }
      }
      directRenewals.increment()
      let validUntil = start + ttl.minusClockDrift
      return .success(
        .extended(LockGrant(token: token, fencingToken: fencingToken, validUntil: validUntil)))
    } catch {
      let reason = error is DeadlineExceededError ? "no response before the deadline" : "\(error)"
      return .failure(.unavailable(key, member: "the API server", reason: reason))
    }
  }

  private func extendAtWebhook(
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
    return try await client.release(.releaseLock, request, orAt: apiServer, deadline: deadline)
  }

  package func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try await client.call(.inspect, .init(key: key), deadline: deadline) { response in
      let waiters = response.firstWaiter.map { [$0] } ?? []
      return response.fencingToken.map {
        LockSnapshot(owner: response.owner?.value, fencingToken: $0, waiters: waiters)
      }
    }
  }

  package func run() async throws { await client.run() }
}
