/// Wakes one task that waits for work. A signal that arrives before the wait is not lost.
package struct WakeupSignal: Sendable {
  private let isSignaled = Observed(false)

  package init() {}

  package func signal() { isSignaled.update { $0 = true } }

  /// Discards a pending signal.
  package func reset() { isSignaled.update { $0 = false } }

  /// Waits for a signal and consumes it.
  ///
  /// - Throws: `CancellationError` if the task is cancelled.
  package func wait() async throws {
    _ = try await isSignaled.first { $0 ? true : nil }
    reset()
  }

  /// Waits for a signal and consumes it, or returns when `timeout` has passed on `time`.
  ///
  /// - Throws: `CancellationError` if the task is cancelled.
  package func wait(timeout: Duration, time: any TimeSource) async throws {
    guard timeout > .zero else { return }
    try await wait(until: time.now + timeout, time: time)
  }

  /// Waits for a signal and consumes it, or returns when `time` has reached `deadline`.
  ///
  /// - Throws: `CancellationError` if the task is cancelled.
  package func wait(until deadline: Duration, time: any TimeSource) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await time.sleep(until: deadline) }
      group.addTask { try await wait() }
      try await group.next()
    }
  }
}
