import PodContract
import Synchronization

/// Notifies the waiters in this process that their lock or a permit may be free.
final class WakeupRegistry: Sendable {
  private let watchers = Mutex<[NamespacedKey: [Token: AsyncStream<Void>.Continuation]]>([:])

  /// Wakes the key's watchers if the change lets other waiters acquire.
  func signal<State: KeyState>(_ key: NamespacedKey, from old: State?, to new: State) {
    guard let next = new.nextInQueue, next != old?.nextInQueue else { return }
    signal(key)
  }

  /// Wakes the key's watchers.
  func signal(_ key: NamespacedKey) {
    for watcher in watchers.withLock({ $0[key] ?? [:] }).values { watcher.yield() }
  }

  /// Calls `onWakeup` after each later signal, until the task is cancelled. Signals may coalesce.
  ///
  /// - Parameter state: Reads the key's current state. If `waiter` may already acquire, it is woken
  ///   at once, because the signal preceded this call.
  func watch(
    _ key: NamespacedKey, _ waiter: Waiter, state: () -> (some KeyState)?,
    onWakeup: @Sendable () -> Void
  ) async {
    let (signals, watcher) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    let id = Token.random()
    watchers.withLock { $0[key, default: [:]][id] = watcher }
    if state()?.nextInQueue?.contains(waiter.id) == true { watcher.yield() }
    for await _ in signals { onWakeup() }
    watchers.withLock { watchers in
      watchers[key]?[id] = nil
      if watchers[key]?.isEmpty == true { watchers[key] = nil }
    }
  }
}
