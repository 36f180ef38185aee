/// A rate limit: the number of LLM tokens that a user may use in a sliding interval.
///
/// Usage is counted in buckets, so memory does not grow with the number of requests. A bucket
/// expires when all of it has left the window. A token therefore counts for `interval` plus at most
/// one bucket: the rounding never admits more than the limit.
struct TokenLimit: Sendable, Hashable {
  /// The number of buckets per interval.
  static let bucketCount = 60

  let tokens: Int
  let windowMilliseconds: Int64

  /// - Parameters:
  ///   - tokens: Clamped to between 0, which admits nothing, and 10^15.
  ///   - interval: Rounded up to milliseconds, and clamped to between 1 ms and 366 days.
  init(tokens: Int, interval: Duration) {
    self.tokens = min(max(tokens, 0), Tokens.maximum)
    windowMilliseconds = interval.clampedMilliseconds
  }

  var interval: Duration { .milliseconds(windowMilliseconds) }
  var bucketMilliseconds: Int64 {
    (windowMilliseconds + Int64(Self.bucketCount) - 1) / Int64(Self.bucketCount)
  }
}

/// Bounds within which every store counts tokens exactly.
enum Tokens {
  /// Below 2^53, where Lua's numbers start to round. A thousand times this still fits in `Int64`.
  static let maximum = 1_000_000_000_000_000
  static let maximumPerRequest = 1_000_000_000_000

  static func clamped(_ tokens: Int) -> Int { min(max(tokens, 0), maximumPerRequest) }
}
