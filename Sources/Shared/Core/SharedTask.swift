import Synchronization

/// Runs an operation once and shares its result. Each caller waits with its own timeout.
package final class SharedTask<Value: Sendable>: Sendable {
  private struct State {
    var value: Value?
    var waiters: [UInt64: CheckedContinuation<Value?, Never>] = [:]
    var lastID: UInt64 = 0
  }

  private let state = Mutex(State())

  /// Starts the operation in an unstructured task, because no single caller owns it. The operation
  /// is never cancelled, so it needs its own deadline.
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

  /// Returns the result, or nil if the timeout passes or the calling task is cancelled first.
  package func value(within timeout: Duration, time: any TimeSource = SystemTime()) async -> Value?
  {
    try? await time.withDeadline(time.now + timeout) { await self.value() }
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
