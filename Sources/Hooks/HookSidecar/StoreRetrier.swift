import Coordination
import Core
import Logging
import PodContract

/// Retries a store operation until it succeeds, and logs each failure.
///
/// Its methods throw only `CancellationError`.
struct StoreRetrier: Sendable {
  /// The timeout of an operation that is not worth a long wait.
  static let attemptTimeout = HedgedRequest.hedgeTimeout
  /// A constant delay with jitter.
  private static let backoff = Backoff(initial: .seconds(1), maximum: .seconds(1), jitter: 0.5...1)

  let time: any TimeSource
  /// The clock on which hedges wait. Tests can keep it from ever starting one.
  let hedgeTime: any TimeSource
  let logger: Logger

  /// Retries without a time limit. Two calls of `operation` can run at once.
  func retry<Value: Sendable>(
    _ failureMessage: Logger.Message,
    _ operation: @escaping @Sendable (_ deadline: Duration) async throws -> Value
  ) async throws -> Value {
    while true {
      if let value = try await retry(failureMessage, until: nil, operation) { return value }
    }
  }

  /// Retries until the instant `limit`, or without a time limit if it is `nil`.
  ///
  /// - Parameter pause: The time after a failure, instead of about a second.
  /// - Returns: `nil` if the limit was reached.
  func retry<Value: Sendable>(
    _ failureMessage: Logger.Message, until limit: Duration?, pause: Duration? = nil,
    _ operation: @escaping @Sendable (_ deadline: Duration) async throws -> Value
  ) async throws -> Value? {
    while limit.map({ time.now < $0 }) ?? true {
      do {
        return try await HedgedRequest(time: hedgeTime, until: limit).run { deadline in
          do {
            return try await operation(deadline)
          } catch {
            try Task.checkCancellation()
            logger.warning(failureMessage, metadata: ["reason": "\(error)"])
            throw error
          }
        }
      } catch {
        try Task.checkCancellation()
      }
      let next = time.now + (pause ?? Self.backoff.delay(forRetry: 0))
      try await time.sleep(until: min(next, limit ?? next))
    }
    return nil
  }

  /// Tries once to leave the wait queue, so that the next waiter need not wait for the place to expire.
  func leaveWaitQueue(
    of store: any HolderStore, _ key: NamespacedKey, _ waiter: Waiter,
    until limit: Duration? = nil
  ) async {
    let deadline = time.now + Self.attemptTimeout
    do {
      try await store.leaveWaitQueue(
        key, Waiter(id: waiter.id), deadline: min(deadline, limit ?? deadline))
    } catch {
      logger.info("could not leave the wait queue", metadata: ["reason": "\(error)"])
    }
  }
}
