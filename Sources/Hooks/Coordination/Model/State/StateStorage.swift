package import PodContract

/// Keeps one ``KeyState`` for each key: in memory, or in Kubernetes Leases.
package protocol StateStorage<State>: CoordinationStore {
  associatedtype State: KeyState

  /// Whether reads know the age of each renewal. If not, ages are estimates from the time of day.
  var observesRenewals: Bool { get }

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

  /// Returns the last state that this process has seen, however old. This sends no request.
  func cached(_ key: NamespacedKey) -> State?

  /// Makes sure that a waiter's next cached result is not older than the change that woke it. This is
  /// best effort.
  func catchUp(_ key: NamespacedKey, for waiter: Waiter, deadline: Duration) async

  /// Returns the current state of every key.
  func readAll(deadline: Duration) async throws(StoreError) -> [NamespacedKey: State]

  /// Calls `onWakeup` when ``KeyState/nextInQueue`` changes to a value, until the task is cancelled.
  /// Also calls it at the start, if `waiter` may already acquire.
  func watch(_ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void) async
}

extension StateStorage {
  package var observesRenewals: Bool { true }

  package func catchUp(_ key: NamespacedKey, for waiter: Waiter, deadline: Duration) async {}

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
