package import Core
package import PodContract
import ServiceLifecycle
import Synchronization

/// An in-memory lock store, for tests and for trying the webhook without a real store.
package typealias MemoryLockStore = StateLockStore<MemoryStorage<LockState>>
/// An in-memory semaphore store, for tests and for trying the webhook without a real store.
package typealias MemorySemaphoreStore = StateSemaphoreStore<MemoryStorage<SemaphoreState>>

extension MemoryLockStore {
  /// Creates an empty store whose locks expire on `time`.
  package init(time: any TimeSource = SystemTime()) {
    self.init(storage: MemoryStorage(time: time), time: time, allowsForClockDrift: false)
  }
}

extension MemorySemaphoreStore {
  /// Creates an empty store whose holders are stale after `staleAfter` without a renewal.
  package init(staleAfter: Duration = .seconds(120), time: any TimeSource = SystemTime()) {
    self.init(storage: MemoryStorage(time: time), staleAfter: staleAfter, time: time)
  }
}

/// Keeps states in this process. Its calls never fail.
package final class MemoryStorage<State: KeyState>: StateStorage {
  private let time: any TimeSource
  private let states = Mutex<[NamespacedKey: State]>([:])
  private let wakeups = WakeupRegistry()

  init(time: any TimeSource) { self.time = time }

  package func update<Result: Sendable>(
    _ key: NamespacedKey, allowsCached: Bool, deadline: Duration,
    _ change: @escaping StateChange<State, Result>,
    undo: @escaping @Sendable (Result) -> StateChange<State, Bool>?
  ) async throws(StoreError) -> Result {
    apply(change, to: key)
  }

  package func updateInBackground(
    _ key: NamespacedKey, _ change: @escaping StateChange<State, Bool>
  ) {
    _ = apply(change, to: key)
  }

  package func read(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> State {
    states.withLock { $0[key] } ?? State()
  }

  package var traits: StoreTraits { .memory }

  package func cached(_ key: NamespacedKey) -> State? { states.withLock { $0[key] } }

  package func readAll(deadline: Duration) async throws(StoreError) -> [NamespacedKey: State] {
    states.withLock { $0 }
  }

  package func watch(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await wakeups.watch(key, waiter, state: { states.withLock { $0[key] } }, onWakeup: onWakeup)
  }

  package func check(deadline: Duration) async throws(StoreError) {}
  package func run() async throws { try await gracefulShutdown() }

  private func apply<Result: Sendable>(
    _ change: StateChange<State, Result>, to key: NamespacedKey
  ) -> Result {
    let context = ChangeContext(now: time.now, unixMilliseconds: time.unixMilliseconds)
    let (result, old, new) = states.withLock { states in
      let old = states[key] ?? State()
      var new = old
      let result = change(&new, context)
      states[key] = new
      return (result, old, new)
    }
    wakeups.signal(key, from: old, to: new)
    return result
  }
}
