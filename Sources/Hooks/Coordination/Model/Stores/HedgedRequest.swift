package import Core

/// Sends a request to a store that may be slow, over a connection that may be dead.
///
/// The two look the same at first. So the first attempt gets a long timeout, and once it is
/// overdue, short attempts (*hedges*) follow one another beside it. The first success counts. See
/// Dean and Barroso, "The Tail at Scale" (2013).
///
/// Hedges add to the load of a store that is slow because it is overloaded. So the more time is left
/// until the limit, the longer each attempt is given.
///
/// ```swift
/// try await HedgedRequest(time: time).run { try await store.check(deadline: $0) }
/// ```
package struct HedgedRequest: Sendable {
  /// The timeout of the first attempt. The API server gives up on a write at about the same time.
  package static let timeout = Duration.seconds(30)
  /// When an attempt is overdue at the earliest, and the least timeout of a hedge.
  package static let hedgeTimeout = Duration.seconds(3)

  private let time: any TimeSource
  private let limit: Duration?
  private let lastChance: Duration?
  private let interval: Duration

  /// Creates a request that starts when it is run.
  ///
  /// - Parameters:
  ///   - time: The clock of all instants.
  ///   - limit: The instant after which a response is useless.
  ///   - lastChance: An instant at which a hedge starts, even if no attempt is overdue yet.
  ///   - interval: The least time between the starts of two hedges.
  package init(
    time: any TimeSource, until limit: Duration? = nil, lastChance: Duration? = nil,
    interval: Duration = .seconds(1)
  ) {
    self.time = time
    self.limit = limit
    self.lastChance = lastChance
    self.interval = interval
  }

  /// Returns the first result of `attempt`, after the other call has been cancelled and has ended.
  ///
  /// - Parameter attempt: Must end by its deadline. Up to two calls run at once.
  /// - Throws: The error of the first attempt. Those of hedges are dropped.
  package func run<Value: Sendable>(
    _ attempt: @escaping @Sendable (_ deadline: Duration) async throws -> Value
  ) async throws -> Value {
    let start = time.now
    let deadline = min(start + Self.timeout, limit ?? start + Self.timeout)
    return try await withThrowingTaskGroup(of: Value?.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await attempt(deadline) }
      group.addTask { await hedge(attempt, after: start, until: deadline) }
      for try await case let value? in group { return value }
      throw CancellationError()
    }
  }

  /// Returns nil at the deadline, or if the task is cancelled.
  private func hedge<Value>(
    _ attempt: (_ deadline: Duration) async throws -> Value, after first: Duration,
    until deadline: Duration
  ) async -> Value? {
    var next = overdueTime(ofAttemptAt: first)
    while next < deadline, (try? await time.sleep(until: next)) != nil {
      let start = time.now
      guard start < deadline, !Task.isCancelled else { break }
      do {
        return try await attempt(min(overdueTime(ofAttemptAt: start), deadline))
      } catch {
        next = instant(interval, after: start)
      }
    }
    return nil
  }

  /// An attempt gets a quarter of the time that is left, and at most a third of ``timeout``.
  private func overdueTime(ofAttemptAt start: Duration) -> Duration {
    let share = limit.map { min(($0 - start) / 4, Self.timeout / 3) } ?? .zero
    return instant(max(Self.hedgeTimeout, share), after: start)
  }

  /// Neither a hedge nor a pause may pass the last chance.
  private func instant(_ duration: Duration, after start: Duration) -> Duration {
    guard let lastChance, start < lastChance else { return start + duration }
    return min(start + duration, lastChance)
  }
}
