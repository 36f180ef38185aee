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
  private typealias Attempt = @Sendable () async throws(StoreError) -> LockRenewal

  package let hasReliableWatch = true
  private let client: StoreAPIClient
  private let apiServer: KubernetesClient?
  private let witness: WitnessClient?
  private let directRenewals = Counter(label: "lock_direct_renewals_total")

  /// - Parameters:
  ///   - client: Reaches the webhook.
  ///   - apiServer: A client without credentials, for renewals and releases while the webhook fails.
  ///   - witness: Without it, every renewal is a write.
  package init(
    client: StoreAPIClient, apiServer: KubernetesClient? = nil, witness: WitnessClient? = nil
  ) {
    self.client = client
    self.apiServer = apiServer
    self.witness = witness
  }

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let validUntil = client.time.now + ttl.minusClockDrift
    let start = witness?.uptime() ?? .zero
    let request = StoreRequest(
      key: key, holder: holder, ttl: ttl.inMilliseconds, waiter: waiter,
      firstGrantID: holder.firstGrantID)
    return try await client.call(.acquire, request, deadline: deadline) {
      response -> LockAcquisition? in
      if response.isLastHolder == false { return .outdated }
      guard let grant = response.grant(validUntil: validUntil) else {
        return response.owner.map { .taken($0.value) }
      }
      witness?.recordWrite(key, grant, start: start)
      return .granted(grant)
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

  /// Asks the witness, the webhook and the API server, in this order. The first success counts.
  package func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let request = StoreRequest(
      key: key, token: grant.token, holder: holder, ttl: ttl.inMilliseconds)
    guard let witness, let validUntil = grant.validUntil, witness.canRenew(grant.token, ttl: ttl)
    else { return try await write(request, deadline: deadline) }
    return try await firstSuccess(key, waits: !witness.hasFailed, deadline: deadline) {
      () throws(StoreError) in
      .renewed(
        try await witness.renew(request, ttl: ttl, validUntil: validUntil, deadline: deadline))
    } fallback: { () throws(StoreError) in
      witness.recordFailure()
      return try await write(request, deadline: deadline)
    }
  }

  /// Renews the Lease through the webhook or, if that fails or is slow, at the API server.
  private func write(
    _ request: StoreRequest, deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let start = witness?.uptime() ?? .zero
    let result: LockRenewal
    if let apiServer, let token = request.token, client.credentials.canRenew {
      result = try await firstSuccess(
        request.key, deadline: deadline, whenOvertaken: client.recordOverdueCall
      ) { () throws(StoreError) in
        try await renewAtWebhook(request, deadline: deadline)
      } fallback: { () throws(StoreError) in
        try await renewDirectly(request.key, token, at: apiServer, deadline: deadline)
      }
    } else {
      result = try await renewAtWebhook(request, deadline: deadline)
    }
    switch result {
    case .renewed(let grant): witness?.recordWrite(request.key, grant, start: start)
    case .notHeld: witness?.forget()
    }
    return result
  }

  /// Runs `first`, and `fallback` beside it once that has failed or is overdue.
  ///
  /// - Parameters:
  ///   - waits: If false, both start at once.
  ///   - whenOvertaken: Called if `fallback` succeeds while `first` is still running.
  private func firstSuccess(
    _ key: NamespacedKey, waits: Bool = true, deadline: Duration, whenOvertaken: () -> Void = {},
    _ first: @escaping Attempt, fallback: @escaping Attempt
  ) async throws(StoreError) -> LockRenewal {
    let time = client.time
    let delay = waits ? Self.fallbackDelay(timeLeft: deadline - time.now) : .zero
    let firstFailed = WakeupSignal()
    let result = await withTaskGroup(of: (Result<LockRenewal, StoreError>, isFirst: Bool).self) {
      group -> Result<LockRenewal, StoreError> in
      defer { group.cancelAll() }
      group.addTask {
        do throws(StoreError) {
          return (.success(try await first()), isFirst: true)
        } catch {
          firstFailed.signal()
          return (.failure(error), isFirst: true)
        }
      }
      group.addTask {
        try? await firstFailed.wait(timeout: delay, time: time)
        if Task.isCancelled { return (.failure(.cancelled(key)), isFirst: false) }
        do throws(StoreError) {
          return (.success(try await fallback()), isFirst: false)
        } catch {
          return (.failure(error), isFirst: false)
        }
      }
      var failures: [StoreError.MemberFailure] = []
      for await (result, isFirst) in group {
        if Task.isCancelled { return result }
        guard case .failure(let error) = result else {
          if !isFirst, failures.isEmpty { whenOvertaken() }
          return result
        }
        failures += error.failures
      }
      return .failure(
        StoreError(.noQuorum, key: key, quorum: 1, members: failures.count, failures: failures))
    }
    return try result.get()
  }

  /// How long a renewal waits for one server before it is also sent to the next. That costs a new
  /// connection, so a renewal with much time left does not add it to a busy server's load soon.
  private static func fallbackDelay(timeLeft: Duration) -> Duration {
    max(min(.seconds(1), timeLeft / 3), timeLeft / 6)
  }

  /// A refusal is an error here, because only the webhook can tell that the lock is lost.
  private func renewDirectly(
    _ key: NamespacedKey, _ token: Token, at apiServer: KubernetesClient, deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let start = client.time.now
    do {
      let (fencingToken, ttl) = try await client.time.withDeadline(deadline) {
        try await client.credentials.sendDirectly {
          try await $0.lease.renew(token, at: $0.time, credential: $0.token, client: apiServer)
        }
      }
      directRenewals.increment()
      let validUntil = start + ttl.minusClockDrift
      return .renewed(LockGrant(token: token, fencingToken: fencingToken, validUntil: validUntil))
    } catch {
      let reason = error is DeadlineExceededError ? "no response before the deadline" : "\(error)"
      throw .unavailable(key, member: "the API server", reason: reason)
    }
  }

  private func renewAtWebhook(
    _ request: StoreRequest, deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let validUntil = client.time.now + Duration.milliseconds(request.ttl ?? 0).minusClockDrift
    let response = try await client.call(.renewLock, request, deadline: deadline)
    if let grant = response.grant(validUntil: validUntil) { return .renewed(grant) }
    return .notHeld(response.owner?.value)
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    witness?.forget()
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

  package func run() async throws {
    await withDiscardingTaskGroup { group in
      // After a failure, the next promise asks for another write.
      group.addTask { await witness?.run { _ = try? await write($0, deadline: $1) } }
      await client.run()
      group.cancelAll()
    }
  }
}
