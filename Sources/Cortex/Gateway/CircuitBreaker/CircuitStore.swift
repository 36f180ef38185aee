/// Stores the circuit breaker state that gateway replicas share, in Redis.
protocol CircuitStore: Sendable {
  /// Applies a command atomically, using the store's clock.
  func apply(
    _ command: Circuit.Command, _ configuration: CircuitConfiguration, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Reply
}

/// A command to the circuit store failed.
struct CircuitStoreError: Error, Sendable, CustomStringConvertible {
  enum Kind: Sendable, Hashable {
    /// The store is unreachable or too slow. It may have applied the command.
    case unavailable
    /// The reply is invalid.
    case malformed
    /// The calling task was cancelled, which says nothing about the store.
    case cancelled
  }

  let kind: Kind
  let message: String
  var cause: (any Error)?

  var description: String { cause.map { "\(message): \($0)" } ?? message }
}

/// Tracks outages of the store, so that it is tried only occasionally during one. Times are in
/// milliseconds.
struct StoreHealth: Sendable {
  private let retryDelay: Int64
  private var unavailableSince: Int64?
  private var nextTry: Int64 = 0

  init(retryDelay: Duration = .seconds(1)) {
    self.retryDelay = max(retryDelay.millisecondsRoundedDown, 1)
  }

  /// During an outage, returns `true` once per retry delay.
  mutating func shouldTry(at now: Int64) -> Bool {
    guard unavailableSince != nil else { return true }
    guard now >= nextTry else { return false }
    nextTry = now + retryDelay
    return true
  }

  /// Returns whether this failure starts an outage.
  mutating func recordFailure(at now: Int64) -> Bool {
    nextTry = now + retryDelay
    guard unavailableSince == nil else { return false }
    unavailableSince = now
    return true
  }

  /// Returns whether this ends an outage. A reply to a command sent before the outage does not.
  mutating func recordSuccess(sentAt: Int64) -> Bool {
    guard let unavailableSince, sentAt >= unavailableSince else { return false }
    self.unavailableSince = nil
    return true
  }
}
