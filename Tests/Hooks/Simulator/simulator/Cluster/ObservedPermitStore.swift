import Coordination
import PodContract

/// Passes a sidecar's calls on to its store, and reports what the responses say about its permit.
struct ObservedPermitStore: PermitHolderStore {
  enum Observation {
    /// With the scheduler's time at which the request was made.
    case confirmed(Token, sentAt: Duration)
    case lost(Token)
    case queued
  }

  let base: any PermitHolderStore
  let scheduler: Scheduler
  let report: @Sendable (Observation) -> Void

  var staleAfter: Duration { base.staleAfter }
  var hasReliableWatch: Bool { base.hasReliableWatch }

  func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    let start = scheduler.now
    let token = try await base.acquire(
      key, length: length, ahead: ahead, as: holder, lifetime: lifetime, deadline: deadline)
    if let token { report(.confirmed(token, sentAt: start)) }
    return token
  }

  func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    let start = scheduler.now
    let result = try await base.renew(key, token: token, as: holder, deadline: deadline)
    report(result == .alive ? .confirmed(token, sentAt: start) : .lost(token))
    return result
  }

  func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await base.reconcile(key, length: length, deadline: deadline)
  }

  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    let result = try await base.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
    report(.queued)
    return result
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

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await base.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    base.releaseInBackground(key, token: token, podUID: podUID)
  }

  func counts(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> SemaphoreCounts
  {
    try await base.counts(key, deadline: deadline)
  }

  func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    try await base.permit(key, token: token, deadline: deadline)
  }

  func permits(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Permit] {
    try await base.permits(key, deadline: deadline)
  }

  func run() async throws { try await base.run() }
}
