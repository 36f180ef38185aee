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

extension WakeupSignal {
  /// Waits for a signal, or returns when `timeout` has passed.
  func wait(timeout: Duration, time: any TimeSource) async throws {
    guard timeout > .zero else { return }
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await time.sleep(for: timeout) }
      group.addTask { try await wait() }
      try await group.next()
    }
  }
}
