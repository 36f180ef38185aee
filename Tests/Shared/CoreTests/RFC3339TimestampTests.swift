import Core
import Testing

@Suite struct RFC3339TimestampTests {
  @Test func timestampsKeepEveryMillisecond() {
    for milliseconds in 0..<1000 {
      let digits = String(1000 + milliseconds).dropFirst()
      let text = RFC3339Timestamp.text(unixMilliseconds: 1_795_251_600_000 + milliseconds)
      #expect(text == "2026-11-21T09:00:00.\(digits)Z")
    }
  }

  /// The time in a holder's record comes from the store and can be anything.
  @Test(arguments: [Int.min, -1, 0, .max])
  func anyTimeCanBeFormatted(seconds: Int) {
    #expect(RFC3339Timestamp.text(seconds: seconds, milliseconds: 0).hasSuffix("Z"))
  }
}
