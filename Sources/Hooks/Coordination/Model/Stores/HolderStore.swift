package import PodContract

/// The operations of a holder or a waiter that are the same for locks and semaphores.
package protocol HolderStore: RunnableStore {
  /// Whether a watch also reports expiries and lost connections, so that waiters seldom poll.
  var hasReliableWatch: Bool { get }

  /// Releases the lock or permit with this token, if it is a claim or is bound to this Pod.
  ///
  /// - Returns: False if there was nothing to release, as in a second call.
  func release(_ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration)
    async throws(StoreError) -> Bool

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

extension HolderStore {
  package var hasReliableWatch: Bool { false }
}
