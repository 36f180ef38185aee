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
}
