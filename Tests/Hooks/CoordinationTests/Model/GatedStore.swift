import Coordination
import Core
import LocalServers
import PodContract

/// An in-memory store that reconciles only while its gate is open, and records the requests.
final class GatedStore: PermitHolderStore {
  struct State: Sendable {
    var isOpen = true
    /// The length of each reconciliation request, recorded on arrival.
    var requestedLengths: [Int] = []
    /// The errors for the next reconciliations.
    var failures: [StoreError] = []
  }

  let state = Observed(State())
  let memory = MemorySemaphoreStore(time: time)

  var staleAfter: Duration { memory.staleAfter }

  func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    state.update { $0.requestedLengths.append(length) }
    do {
      try await state.first { $0.isOpen ? () : nil }
    } catch {
      throw StoreError(.cancelled, key: key, quorum: 1, members: 1)
    }
    let failure = state.update { $0.failures.isEmpty ? nil : $0.failures.removeFirst() }
    if let failure { throw failure }
    return try await memory.reconcile(key, length: length, deadline: deadline)
  }

  func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    try await memory.acquire(
      key, length: length, ahead: ahead, as: holder, lifetime: lifetime, deadline: deadline)
  }

  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    try await memory.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
  }

  func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await memory.leaveWaitQueue(key, waiter, deadline: deadline)
  }

  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await memory.watchWaitQueue(key, waiter, onWakeup: onWakeup)
  }

  func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    try await memory.renew(key, token: token, as: holder, deadline: deadline)
  }

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await memory.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    memory.releaseInBackground(key, token: token, podUID: podUID)
  }

  func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await memory.counts(key, deadline: deadline)
  }

  func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    try await memory.permit(key, token: token, deadline: deadline)
  }

  func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    try await memory.permits(key, deadline: deadline)
  }

  func run() async throws { try await memory.run() }
}
