import Coordination
import Core

/// Runs `body` for each element, with at most 8 calls in flight.
func concurrentForEach<Element: Sendable>(
  _ elements: [Element], _ body: @escaping @Sendable (Element) async -> Void
) async {
  let limit = 8
  await withTaskGroup(of: Void.self) { group in
    for (index, element) in elements.enumerated() {
      if index >= limit { await group.next() }
      group.addTask { await body(element) }
    }
  }
}

/// Wakes one task that waits for work. A signal that arrives before the wait is not lost.
struct WakeupSignal: Sendable {
  private let isSignaled = Observed(false)

  func signal() { isSignaled.update { $0 = true } }

  /// Discards a pending signal.
  func reset() { isSignaled.update { $0 = false } }

  /// Waits for a signal and consumes it.
  ///
  /// - Throws: `CancellationError` if the task is cancelled.
  func wait() async throws {
    _ = try await isSignaled.first { $0 ? true : nil }
    reset()
  }

  /// Waits for a signal, or returns when `timeout` has passed.
  func wait(timeout: Duration, time: any MonotonicTime) async throws {
    guard timeout > .zero else { return }
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await time.sleep(for: timeout) }
      group.addTask { try await wait() }
      try await group.next()
    }
  }
}
