import Core
import FoundationEssentials
import TestSupport
import Testing

@Suite struct RFC3339TimestampTests {
  @Test func timestampsKeepEveryMillisecond() {
    for milliseconds in 0..<1000 {
      let digits = String(1000 + milliseconds).dropFirst()
      let text = RFC3339Timestamp.text(unixMilliseconds: 1_795_251_600_000 + milliseconds)
      #expect(text == "2026-11-21T09:00:00.\(digits)Z")
    }
  }

  @Test func timesAgreeWithFoundationAndParseBack() {
    var random = SeededRandom(seed: 11)
    for _ in 0..<2000 {
      let seconds = Int.random(in: -10_000_000_000...253_402_300_799, using: &random)
      let text = RFC3339Timestamp.text(seconds: seconds)
      #expect(text == Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601))
      #expect(RFC3339Timestamp.seconds(parsing: text) == Int64(seconds))
    }
  }

  @Test(arguments: ["", ".9", ".999", ".999999999999"])
  func aFractionIsDropped(fraction: String) {
    #expect(RFC3339Timestamp.seconds(parsing: "2026-11-21T09:00:00\(fraction)Z") == 1_795_251_600)
  }

  @Test(arguments: [
    "", "2026-11-21T16:05:52", "2026-13-21T16:05:52Z", "2026-00-21T16:05:52Z",
    "2026-02-29T16:05:52Z", "2026-11-00T16:05:52Z", "2026-11-21T24:05:52Z", "2026-11-21T16:05:52.Z",
    "2026-11-21T16:05:52+01:00", "2026-11-21T16:05:52Z ",
  ])
  func aMalformedTimeIsRefused(text: String) {
    #expect(RFC3339Timestamp.seconds(parsing: text) == nil)
  }

  /// The time in a holder's record comes from the store and can be anything.
  @Test func aTimeOutsideTheYears0To9999BecomesTheNearest() {
    #expect(RFC3339Timestamp.text(seconds: .min) == "0000-01-01T00:00:00Z")
    #expect(RFC3339Timestamp.text(seconds: .max, milliseconds: 0) == "9999-12-31T23:59:59.000Z")
  }
}
