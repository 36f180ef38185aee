/// Time that only moves forward; what leases and times to live are counted in. Injected, so that
/// tests decide what time it is.
package protocol StreamClock: Sendable {
  /// The time since an arbitrary origin.
  var now: Duration { get }
  /// Waits until `now` is at least `instant`.
  /// - Throws: `CancellationError` as soon as the task is cancelled.
  func sleep(until instant: Duration) async throws
}

/// The machine's clock, counted from the first use in this process.
package struct SystemStreamClock: StreamClock {
  private static let origin = ContinuousClock.now

  package init() {}

  package var now: Duration { ContinuousClock.now - Self.origin }

  package func sleep(until instant: Duration) async throws {
    try await ContinuousClock().sleep(until: Self.origin + instant)
  }
}
