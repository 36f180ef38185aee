package import PodContract

/// The operations on the wait queue of a lock or a semaphore that are the same for both.
package protocol WaitQueueStore: RunnableStore {
  /// Whether a watch also reports expiries and lost connections, so that waiters seldom poll.
  var hasReliableWatch: Bool { get }

  /// Removes a waiter from the wait queue.
  func leaveWaitQueue(_ key: NamespacedKey, _ waiter: Waiter, deadline: Duration)
    async throws(StoreError)

  /// Calls `onWakeup` when the lock or a permit may be available to this waiter, until the task is
  /// cancelled.
  ///
  /// A release just before this call also causes a wakeup. Wakeups can be spurious. Without
  /// ``hasReliableWatch`` they are lost if a connection fails, so waiters must also poll.
  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void) async
}

extension WaitQueueStore {
  package var hasReliableWatch: Bool { false }
}
