import Coordination
import Core
import Logging
import StoreAPI

/// Retries a store operation until it succeeds, and logs each failure.
///
/// Its methods throw only `CancellationError`.
struct StoreRetrier: Sendable {
  /// The timeout of one attempt.
  static let attemptTimeout = StoreAPIClient.attemptTimeout
  /// A constant delay with jitter.
  private static let backoff = Backoff(initial: .seconds(1), maximum: .seconds(1), jitter: 0.5...1)

  let time: any TimeSource
  let logger: Logger

  /// Retries without a time limit.
  func retry<Value: Sendable>(
    _ failureMessage: Logger.Message, _ operation: (_ deadline: Duration) async throws -> Value
  ) async throws -> Value {
    while true {
      if let value = try await retry(failureMessage, until: nil, operation) { return value }
    }
  }

  /// Retries until the instant `limit`, or without a time limit if it is `nil`.
  ///
  /// - Returns: `nil` if the limit was reached.
  func retry<Value: Sendable>(
    _ failureMessage: Logger.Message, until limit: Duration?,
    _ operation: (_ deadline: Duration) async throws -> Value
  ) async throws -> Value? {
    func capped(_ instant: Duration) -> Duration { limit.map { min($0, instant) } ?? instant }
    while limit.map({ time.now < $0 }) ?? true {
      do {
        return try await operation(capped(time.now + Self.attemptTimeout))
      } catch {
        try Task.checkCancellation()
        logger.warning(failureMessage, metadata: ["reason": "\(error)"])
      }
      try await time.sleep(until: capped(time.now + Self.backoff.delay(forRetry: 0)))
    }
    return nil
  }
}
