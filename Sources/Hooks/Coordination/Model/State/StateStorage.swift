/// The whole state of one lock or semaphore, as a value that is read and replaced atomically.
package protocol KeyState: Sendable, Equatable, Codable {
  /// The state of a key that has never been used.
  init()

  /// The IDs of the waiters that may acquire now, or nil if nothing is free. Waiters are woken when
  /// this changes.
  var nextInQueue: [String]? { get }
}

/// Keeps one ``KeyState`` for each key: in memory, or in Kubernetes Leases.
package protocol StateStorage<State>: CoordinationStore {
  associatedtype State: KeyState

  /// Applies `change` atomically. It can be called several times, and only the last call counts.
  ///
  /// - Parameters:
  ///   - key: The lock or semaphore.
  ///   - allowsCached: Whether a result that changes nothing may come from a slightly old state.
  ///   - deadline: When the call fails at the latest.
  ///   - change: Changes the state and returns the result.
  ///   - undo: Given a result that may or may not have been stored, returns the change that reverts
  ///     it. That change is applied in the background.
  func update<Result: Sendable>(
    _ key: NamespacedKey, allowsCached: Bool, deadline: Duration,
    _ change: @escaping StateChange<State, Result>,
    undo: @escaping @Sendable (Result) -> StateChange<State, Bool>?
  ) async throws(StoreError) -> Result

  /// Schedules a change and returns at once, even in a cancelled task. This is best effort.
  func updateInBackground(_ key: NamespacedKey, _ change: @escaping StateChange<State, Bool>)

  /// Returns the current state.
  func read(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> State

  /// Returns a state that was current a few seconds ago or later.
  func readRecent(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> State

  /// Returns the current state of every key.
  func readAll(deadline: Duration) async throws(StoreError) -> [NamespacedKey: State]

  /// Calls `onWakeup` when ``KeyState/nextInQueue`` changes to a value, until the task is cancelled.
  /// Also calls it at the start, if `waiter` may already acquire.
  func watch(_ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void) async
}

extension StateStorage {
  package func readRecent(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> State {
    try await read(key, deadline: deadline)
  }

  func update<Result: Sendable>(
    _ key: NamespacedKey, allowsCached: Bool = false, deadline: Duration,
    _ change: @escaping StateChange<State, Result>
  ) async throws(StoreError) -> Result {
    try await update(key, allowsCached: allowsCached, deadline: deadline, change) { _ in nil }
  }
}

/// A change of a ``KeyState``, without side effects.
package typealias StateChange<State, Result> = @Sendable (inout State, ChangeContext) -> Result

/// What a ``StateChange`` needs to know about its storage.
package struct ChangeContext: Sendable {
  /// The time on the store's ``TimeSource``.
  let now: Duration
  /// The storage's version of the state that is being changed, or 0 if it has no versions.
  var version: UInt64 = 0
  /// How long an entry of the wait queue lives without a renewal.
  var waiterLifetime = Waiter.lifetime
  /// An entry of the wait queue is not rewritten while it is younger than this.
  var waiterRenewalInterval = Duration.zero
  var maximumWaiters = Int.max
  var maximumPermits = Int.max
  /// The number of reclaimed permits that a semaphore remembers.
  var maximumTombstones = 1000
  /// The storage's recent outages, as this process saw them.
  var outages: [Outage] = []
}
