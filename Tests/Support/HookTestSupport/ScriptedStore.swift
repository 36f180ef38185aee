import Coordination
import Core
import PodContract

/// An in-memory lock store with scripted failures.
final class ScriptedStore: LockStore, Scripted {
  enum Operation: Hashable, Sendable {
    case acquire, extend, release, releaseInBackground,
      inspect, keys, check, run
  }

  let memory: MemoryLockStore
  let traits: StoreTraits
  /// The releases that were requested, including those that failed.
  let releases = Observed<[(token: Token, podUID: String?)]>([])
  let script = CallScript<Operation>()

  /// Simulates a remote store: decides whether an extension arrives before its deadline.
  private let network: (@Sendable (_ deadline: Duration) async -> Bool)?

  init(
    time: any TimeSource, traits: StoreTraits = .external,
    network: (@Sendable (_ deadline: Duration) async -> Bool)? = nil
  ) {
    memory = MemoryLockStore(time: time)
    self.network = network
    self.traits = traits
  }

  static let unavailable = StoreError(
    .noQuorum, key: NamespacedKey(namespace: "demo", key: "k"), quorum: 2, members: 3,
    failures: [
      .init(member: "redis-1:6379", reason: "connection refused"),
      .init(member: "redis-2:6379", reason: "no answer within 500ms"),
    ])

  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await script.pass(.acquire)
    let result = try await memory.acquire(
      key, as: holder, ttl: ttl, waiter: waiter, deadline: deadline)
    try script.finish(.acquire)
    return result
  }

  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, isFree: Bool) {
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
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    try script.enter(.extend)
    if await network?(deadline) == false { throw Self.unavailable }
    let result = try await memory.renew(
      key, grant, as: holder, ttl: network == nil ? ttl : ttl.minusClockDrift, deadline: deadline)
    try script.finish(.extend)
    return result
  }

  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    releases.update { $0.append((token, podUID)) }
    try await script.pass(.release)
    return try await memory.release(key, token: token, podUID: podUID, deadline: deadline)
  }

  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    try? script.enter(.releaseInBackground)
    memory.releaseInBackground(key, token: token, podUID: podUID)
  }

  func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    try script.enter(.inspect)
    return try await memory.inspect(key, deadline: deadline)
  }

  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    try script.enter(.keys)
    return try await memory.keys(deadline: deadline)
  }

  func check(deadline: Duration) async throws(StoreError) { try script.enter(.check) }
  func run() async throws {
    try script.enter(.run)
    try await memory.run()
  }

  // MARK: - Unscripted access

  func owner(_ key: NamespacedKey) async throws -> LockOwnership? {
    try await memory.inspect(key, deadline: .zero).owner
  }
}
