/// How many tokens a user may use in how long: in any interval of that length, not only in those
/// that begin with the hour.
///
/// What was used is counted in parts of the interval, so that a user costs the same however many
/// requests there were. A part is forgotten when all of it has left the window: a token counts for
/// `interval` at least and for `granularity` more at most. The error is always to the same
/// side: never is more let through than the limit says.
struct TokenLimit: Sendable, Hashable {
  /// The parts of an interval that are counted apart.
  static let bucketCount = 60

  let tokens: Int
  let interval: Duration

  /// - Parameters:
  ///   - tokens: from 0, which lets nothing through, to 10^15; what is beyond is taken for the
  ///     nearest of them.
  ///   - interval: from 1 ms to 366 days, in whole milliseconds; taken likewise.
  init(tokens: Int, interval: Duration) {
    self.tokens = min(max(tokens, 0), Tokens.maximum)
    self.interval = .milliseconds(interval.clampedMilliseconds)
  }

  /// How much longer than `interval` a token may count: the length of a part, an interval's 60th
  /// rounded up to a millisecond.
  var granularity: Duration { .milliseconds(bucketMilliseconds) }

  var windowMilliseconds: Int64 { interval.millisecondsRoundedUp }
  var bucketMilliseconds: Int64 {
    (windowMilliseconds + Int64(Self.bucketCount) - 1) / Int64(Self.bucketCount)
  }
}

/// Numbers of tokens that any store counts exactly.
enum Tokens {
  /// A thousand of these stay below 2^63, and one below 2^53, beyond which scripts would round.
  static let maximum = 1_000_000_000_000_000
  /// Of one request.
  static let maximumPerRequest = 1_000_000_000_000

  static func clamped(_ tokens: Int) -> Int { min(max(tokens, 0), maximumPerRequest) }
}
