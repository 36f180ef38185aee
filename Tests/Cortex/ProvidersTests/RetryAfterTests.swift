import Testing

@testable import Providers

@Suite struct RetryAfterTests {
  @Test(arguments: [
    ("0", 0), ("5", 5), (" 120\t", 120), ("1.5", 1.5), ("999999999999", 86_400),
    ("Sun, 06 Nov 1994 08:49:47 GMT", 10), ("Sun, 06 Nov 1994 08:49:27 GMT", 0),
    ("Sun, 06 Nov 2094 08:49:37 GMT", 86_400),
  ])
  func readsSecondsAndDates(header: String, seconds: Double) {
    #expect(RetryAfter.duration(header: header, now: 784_111_777) == .seconds(seconds))
  }

  @Test(arguments: ["", " ", "-1", "soon", "1e3", "0x10", "inf", "nan", "1.2.3", "6 Nov 1994"])
  func rejectsInvalidValues(header: String) {
    #expect(RetryAfter.duration(header: header, now: 784_111_777) == nil)
  }

  @Test func millisecondsTakePrecedence() {
    #expect(RetryAfter.duration(header: "5", milliseconds: "250") == .milliseconds(250))
    #expect(RetryAfter.duration(header: "5", milliseconds: "?") == .seconds(5))
    #expect(RetryAfter.duration(header: nil, milliseconds: "1500") == .milliseconds(1500))
    #expect(RetryAfter.duration(header: nil) == nil)
  }
}
