import Core
import PodContract

/// Lets the changes of one key take turns in this process, because their writes would conflict.
///
/// A turn is limited, so that a request that hangs does not hold up the next ones. Safety never
/// depends on this.
struct WriteTurns: Sendable {
  /// Shorter than the timeout of a hedge.
  private static let longestTurn = Duration.seconds(2)

  private let time: any TimeSource
  private let turnEnds = Observed<[NamespacedKey: Duration]>([:])

  init(time: any TimeSource) { self.time = time }

  /// Waits for a turn. Once one has expired, writes are slow, and the caller waits for no other.
  ///
  /// - Returns: When the new turn expires. Pass it to ``end(_:for:)``.
  /// - Throws: `CancellationError`.
  func begin(for key: NamespacedKey) async throws -> Duration {
    var isSlow = false
    while true {
      try Task.checkCancellation()
      let now = time.now
      let other = turnEnds.update { [isSlow] ends -> Duration? in
        if let end = ends[key], now < end, !isSlow { return end }
        ends[key] = now + Self.longestTurn
        return nil
      }
      guard let other else { return now + Self.longestTurn }
      try? await time.withDeadline(other) {
        try await turnEnds.first { $0[key] == other ? nil : () }
      }
      isSlow = time.now >= other
    }
  }

  /// Ends a turn, unless another has replaced it.
  func end(_ turn: Duration, for key: NamespacedKey) {
    turnEnds.update { if $0[key] == turn { $0[key] = nil } }
  }
}
