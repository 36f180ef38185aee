/// Exponential backoff: the delay doubles after each failure, up to a maximum.
///
/// ```swift
/// var backoff = Backoff(.milliseconds(50) ... .seconds(2), jitter: 0.5...1)
/// while await !connect() { try await Task.sleep(for: backoff.next()) }
/// ```
package struct Backoff: Sendable, Hashable {
  /// The first and the longest delay, before jitter.
  package let delays: ClosedRange<Duration>
  /// The range of the random factor applied to each delay, so that clients do not retry in step.
  package let jitter: ClosedRange<Double>
  private var retries = 0

  package init(_ delays: ClosedRange<Duration>, jitter: ClosedRange<Double> = 1...1) {
    self.delays = delays
    self.jitter = jitter
  }

  /// Creates a backoff from settings. An `initial` delay above `maximum` is reduced to it.
  package init(initial: Duration, maximum: Duration, jitter: ClosedRange<Double> = 1...1) {
    self.init(min(initial, maximum)...maximum, jitter: jitter)
  }

  /// Returns the delay before a retry, without jitter. The first retry is number 0.
  package func baseDelay(forRetry retry: Int) -> Duration {
    var delay = max(delays.lowerBound, .zero)
    for _ in 0..<min(max(retry, 0), 128) where delay < delays.upperBound { delay *= 2 }
    return min(delay, max(delays.upperBound, .zero))
  }

  /// Returns the delay before a retry. The first retry is number 0.
  ///
  /// - Parameters:
  ///   - retry: The number of retries so far.
  ///   - random: The position within ``jitter``, from 0 to 1. Tests pass a fixed value.
  package func delay(forRetry retry: Int, random: Double = .random(in: 0...1)) -> Duration {
    let factor = jitter.lowerBound + (jitter.upperBound - jitter.lowerBound) * random
    let delay = baseDelay(forRetry: retry)
    return factor == 1 ? delay : delay * factor
  }

  /// Returns the next delay and advances to the one after it.
  package mutating func next(random: Double = .random(in: 0...1)) -> Duration {
    defer { retries += 1 }
    return delay(forRetry: retries, random: random)
  }

  /// Returns to the first delay. Call this after a success.
  package mutating func reset() { retries = 0 }
}
