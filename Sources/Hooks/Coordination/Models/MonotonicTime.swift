/// A monotonic clock that keeps running while the machine sleeps. Leases and deadlines use it.
///
/// Tests inject their own implementation to control time.
package protocol MonotonicTime: Sendable {
  /// The time since an arbitrary origin that is fixed for this clock.
  var now: Duration { get }
  /// Waits until `now` is at least `instant`.
  /// - Throws: `CancellationError` as soon as the task is cancelled.
  func sleep(until instant: Duration) async throws
}

extension MonotonicTime {
  package func sleep(for duration: Duration) async throws { try await sleep(until: now + duration) }
}

/// The system's continuous clock, counted from its first use in this process.
package struct SystemTime: MonotonicTime {
  private static let origin = ContinuousClock.now

  package init() {}

  package var now: Duration { ContinuousClock.now - Self.origin }

  package func sleep(until instant: Duration) async throws {
    try await ContinuousClock().sleep(until: Self.origin + instant)
  }
}

extension Duration {
  /// This TTL minus an allowance for clock drift of 1 % plus 2 ms.
  package var minusClockDrift: Duration { self - self / 100 - .milliseconds(2) }
}
