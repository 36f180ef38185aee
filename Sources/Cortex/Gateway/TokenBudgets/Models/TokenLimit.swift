/// How many tokens a user may use in how long: in any interval of that length, not only in those
/// that begin with the hour.
///
/// What was used is counted in parts of the interval, so that a user costs the same however many
/// requests there were. A part is forgotten when all of it has left the window: a token counts for
/// ``interval`` at least and for ``granularity`` more at most. The error is always to the same
/// side: never is more let through than the limit says.
package struct TokenLimit: Sendable, Hashable {
  /// The parts of an interval that are counted apart.
  package static let parts = 60

  package let tokens: Int
  package let interval: Duration

  /// - Parameters:
  ///   - tokens: from 0, which lets nothing through, to 10^15; what is beyond is taken for the
  ///     nearest of them.
  ///   - interval: from 1 ms to 366 days, in whole milliseconds; taken likewise.
  package init(tokens: Int, interval: Duration) {
    self.tokens = min(max(tokens, 0), Tokens.maximum)
    self.interval = .milliseconds(
      min(max(interval.wholeMilliseconds, 1), 366 * 86_400_000))
  }

  /// How much longer than ``interval`` a token may count: the length of a part, an interval's 60th
  /// rounded up to a millisecond.
  package var granularity: Duration { .milliseconds(width) }

  var length: Int64 { interval.wholeMilliseconds }
  var width: Int64 { (length + Int64(Self.parts) - 1) / Int64(Self.parts) }
}

/// Numbers of tokens that any store counts exactly.
enum Tokens {
  /// A thousand of these stay below 2^63, and one below 2^53, beyond which scripts would round.
  static let maximum = 1_000_000_000_000_000
  /// Of one request.
  static let maximumPerRequest = 1_000_000_000_000

  static func ofRequest(_ tokens: Int) -> Int { min(max(tokens, 0), maximumPerRequest) }
}

extension Duration {
  /// Rounded up: nothing ends before its time.
  var wholeMilliseconds: Int64 {
    let (seconds, attoseconds) = components
    guard seconds.magnitude < 1 << 50 else { return seconds < 0 ? -(1 << 60) : 1 << 60 }
    let fraction = attoseconds / 1_000_000_000_000_000
    let isWhole = attoseconds <= fraction * 1_000_000_000_000_000
    return seconds * 1000 + fraction + (isWhole ? 0 : 1)
  }

  /// Rounded down: what a clock shows.
  var passedMilliseconds: Int64 { -(Duration.zero - self).wholeMilliseconds }
}
