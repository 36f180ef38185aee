import Testing

@testable import Accounting

@Suite struct TokenLimitTests {
  @Test(
    arguments: [
      (.seconds(3600), .seconds(60)), (.seconds(60), .seconds(1)), (.seconds(1), .milliseconds(17)),
      (.milliseconds(1), .milliseconds(1)), (.milliseconds(61), .milliseconds(2)),
    ] as [(Duration, Duration)])
  func bucketIsASixtiethOfTheInterval(interval: Duration, granularity: Duration) {
    #expect(TokenLimit(tokens: 1, interval: interval).granularity == granularity)
  }

  @Test func clampsOutOfRangeValues() {
    let low = TokenLimit(tokens: -5, interval: .seconds(-1))
    #expect(low == TokenLimit(tokens: 0, interval: .milliseconds(1)))
    let high = TokenLimit(tokens: .max, interval: .seconds(Int64.max))
    #expect(high.tokens == 1_000_000_000_000_000)
    #expect(high.interval == .seconds(366 * 86_400))
    #expect(Tokens.clamped(.max) == 1_000_000_000_000)
    #expect(Tokens.clamped(.min) == 0)
  }

  @Test(
    arguments: [
      (.zero, 0), (.nanoseconds(1), 1), (.milliseconds(5), 5), (.microseconds(5001), 6),
      (.nanoseconds(-1), 0), (.milliseconds(-5), -5), (.seconds(3) + .nanoseconds(1), 3001),
    ] as [(Duration, Int64)])
  func roundsMillisecondsUp(duration: Duration, up: Int64) {
    #expect(duration.millisecondsRoundedUp == up)
  }

  @Test func hashesUserNamesByTheirBytes() {
    // printf %s ann | sha256sum
    #expect(
      SHA256Hash(of: "ann").text
        == "49915e0d7d4b402e3017d010bc1c0e83cac6c797d6c16e66340fe3268693a6a1")
    // These strings are canonically equivalent, but their bytes differ.
    #expect(SHA256Hash(of: "\u{E9}") != SHA256Hash(of: "e\u{301}"))
    #expect(SHA256Hash(of: String(repeating: "x", count: 1 << 20)).text.utf8.count == 64)
  }
}

extension TokenLimit {
  /// The length of one bucket.
  var granularity: Duration { .milliseconds(bucketMilliseconds) }
}
