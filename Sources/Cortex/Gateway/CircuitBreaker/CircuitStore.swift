/// A circuit that several processes share.
protocol CircuitStore: Sendable {
  /// Asks or tells the circuit, by the clock of the store: one atomic step.
  ///
  /// - Parameter timeout: the longest to wait for the answer.
  func apply(
    _ command: Circuit.Command, _ configuration: CircuitConfiguration, timeout: Duration
  ) async throws(CircuitStoreError) -> Circuit.Reply
}

/// The shared circuit has not answered.
struct CircuitStoreError: Error, Sendable, CustomStringConvertible {
  enum Kind: Sendable, Hashable {
    /// The store is away, or too slow. It may have heard the question.
    case unavailable
    /// What it answered makes no sense.
    case malformed
    /// The calling task was cancelled: says nothing of the store.
    case cancelled
  }

  let kind: Kind
  let message: String
  var cause: (any Error)?

  var description: String { cause.map { "\(message): \($0)" } ?? message }
}

/// Whether the store is worth asking: one that has failed is left alone for a moment, then somebody
/// tries it. Times are milliseconds.
struct StoreHealth: Sendable {
  private let retryDelay: Int64
  private var unavailableSince: Int64?
  private var nextTry: Int64 = 0

  init(retryDelay: Duration = .seconds(1)) {
    self.retryDelay = max(retryDelay.millisecondsRoundedDown, 1)
  }

  /// Whether to ask now. While the store is away, that is for one in each delay.
  mutating func shouldTry(at now: Int64) -> Bool {
    guard unavailableSince != nil else { return true }
    guard now >= nextTry else { return false }
    nextTry = now + retryDelay
    return true
  }

  /// Returns whether it is lost from now on.
  mutating func recordFailure(at now: Int64) -> Bool {
    nextTry = now + retryDelay
    guard unavailableSince == nil else { return false }
    unavailableSince = now
    return true
  }

  /// Returns whether it is back. An answer to what was asked before it failed is no news.
  mutating func recordSuccess(sentAt sentAt: Int64) -> Bool {
    guard let unavailableSince, sentAt >= unavailableSince else { return false }
    self.unavailableSince = nil
    return true
  }
}
