import Coordination
import Core
import PodContract
import Synchronization

/// An in-memory semaphore store with scripted failures.
final class ScriptedQueue: SemaphoreStore, Scripted {
  enum Operation: Hashable, Sendable {
    case reconcile, pop, heartbeat, release, releaseInBackground, counts, permit, permits, keys,
      check
  }

  let staleAfter: Duration
  let traits: StoreTraits
  private let time: any TimeSource
  private let present: Mutex<MemorySemaphoreStore>
  let script = CallScript<Operation>()

  init(staleAfter: Duration = .seconds(120), traits: StoreTraits = .external, time: any TimeSource)
  {
    self.traits = traits
    self.staleAfter = staleAfter
    self.time = time
    present = Mutex(MemorySemaphoreStore(staleAfter: staleAfter, time: time))
  }

  var memory: MemorySemaphoreStore { present.withLock { $0 } }

  /// Drops all semaphores, as a store does with unused ones.
  func forgetAll() {
    present.withLock { $0 = MemorySemaphoreStore(staleAfter: staleAfter, time: time) }
  }

  func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await script.pass(.reconcile)
    return try await memory.reconcile(key, length: length, deadline: deadline)
  }

  func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    try await script.pass(.pop)
    let token = try await memory.acquire(
      key, length: length, ahead: ahead, as: holder, lifetime: lifetime, deadline: deadline)
    do throws(StoreError) {
      try script.finish(.pop)
    } catch {
      // Real stores also release what a failed call may have acquired.
      if let token { memory.releaseInBackground(key, token: token, podUID: holder.podUID) }
      throw error
    }
    return token
  }

  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    try script.enter(.counts)
    return try await memory.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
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

  func waiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder] {
    try await memory.waiters(key, deadline: deadline)
  }

  func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    try await script.pass(.heartbeat)
    let result = try await memory.renew(key, token: token, as: holder, deadline: deadline)
    try script.finish(.heartbeat)
    return result
  }

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await script.pass(.release)
    let result = try await memory.release(key, token: token, podUID: podUID, deadline: deadline)
    try script.finish(.release)
    return result
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    try? script.enter(.releaseInBackground)
    memory.releaseInBackground(key, token: token, podUID: podUID)
  }

  func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try script.enter(.counts)
    return try await memory.counts(key, deadline: deadline)
  }

  func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    try script.enter(.permit)
    return try await memory.permit(key, token: token, deadline: deadline)
  }

  func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    try script.enter(.permits)
    return try await memory.permits(key, deadline: deadline)
  }

  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    try script.enter(.keys)
    return try await memory.keys(deadline: deadline)
  }

  func check(deadline: Duration) async throws(StoreError) { try script.enter(.check) }
  func run() async throws { try await memory.run() }
}

// MARK: - Unscripted access

extension ScriptedQueue {
  func numbers(_ key: NamespacedKey = Example.key) async throws -> SemaphoreCounts {
    try await memory.counts(key, deadline: .zero)
  }

  /// The permits in flight.
  func inFlight(_ key: NamespacedKey = Example.key) async throws -> [Permit] {
    try await memory.permits(key, deadline: .zero)
  }

  /// Reclaims and refills the semaphore, as another Pod's request would.
  @discardableResult
  func settleNow(
    _ key: NamespacedKey = Example.key, length: Int
  ) async throws -> SemaphoreCounts {
    try await memory.reconcile(key, length: length, deadline: .zero)
  }

  /// Other Pods, `other-1` and so on, take all permits that are free.
  @discardableResult
  func occupy(_ key: NamespacedKey = Example.key, length: Int) async throws -> [Token] {
    try await settleNow(key, length: length)
    var tokens: [Token] = []
    while true {
      let number = tokens.count + 1
      let holder = Holder(
        pod: "other-\(number)", podUID: "other-uid-\(number)", node: "node-7",
        since: Example.today - 90)
      let token = try await memory.acquire(
        key, length: length, ahead: nil, as: holder, lifetime: staleAfter, deadline: .zero)
      guard let token else { return tokens }
      tokens.append(token)
    }
  }

  /// Releases the permit of one of those Pods.
  func releaseOccupied(_ token: Token, of number: Int, _ key: NamespacedKey = Example.key) {
    memory.releaseInBackground(key, token: token, podUID: "other-uid-\(number)")
  }
}
