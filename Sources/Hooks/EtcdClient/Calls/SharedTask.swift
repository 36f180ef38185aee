import Synchronization

/// What one task finds out and others wait for, each only as long as it wants to.
package final class SharedTask<Value: Sendable>: Sendable {
  private struct State {
    var value: Value?
    var waiters: [UInt64: CheckedContinuation<Value?, Never>] = [:]
    var lastID: UInt64 = 0
  }

  private let state = Mutex(State())

  /// Starts finding out. The task belongs to all who wait, so it cannot be the child of one of them;
  /// `operation` has to end by a deadline of its own.
  package init(_ operation: @escaping @Sendable () async -> Value) {
    Task {
      let value = await operation()
      let waiting = state.withLock { state in
        defer { state.waiters = [:] }
        state.value = value
        return state.waiters
      }
      for waiter in waiting.values { waiter.resume(returning: value) }
    }
  }

  /// - Returns: nil if it was not known in time, or the task was cancelled.
  package func value(within timeout: Duration) async -> Value? {
    await withTaskGroup(of: Value?.self) { group in
      group.addTask { await self.value() }
      group.addTask {
        // Ends early when the answer came first, or by cancellation.
        try? await Task.sleep(for: timeout)
        return nil
      }
      defer { group.cancelAll() }
      return await group.next() ?? nil
    }
  }

  private func value() async -> Value? {
    let id = state.withLock { state in
      state.lastID += 1
      return state.lastID
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let (isDone, value) = state.withLock { state in
          // Checked under the lock, so that a later cancellation finds the waiter.
          let isDone = state.value != nil || Task.isCancelled
          if !isDone { state.waiters[id] = continuation }
          return (isDone, state.value)
        }
        if isDone { continuation.resume(returning: value) }
      }
    } onCancel: {
      state.withLock { $0.waiters.removeValue(forKey: id) }?.resume(returning: nil)
    }
  }
}
