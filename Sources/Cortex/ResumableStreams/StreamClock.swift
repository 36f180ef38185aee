/// A monotonic clock for the timeouts and TTLs of buffered streams, which tests can replace.
package protocol StreamClock: Sendable {
  /// The time since an arbitrary origin.
  var now: Duration { get }
  /// Waits until `now` is at least `instant`.
  /// - Throws: `CancellationError` as soon as the task is cancelled.
  func sleep(until instant: Duration) async throws
}

/// `ContinuousClock`, measured from its first use in this process.
package struct SystemStreamClock: StreamClock {
  private static let origin = ContinuousClock.now

  package init() {}

  package var now: Duration { ContinuousClock.now - Self.origin }

  package func sleep(until instant: Duration) async throws {
    try await ContinuousClock().sleep(until: Self.origin + instant)
  }
}
