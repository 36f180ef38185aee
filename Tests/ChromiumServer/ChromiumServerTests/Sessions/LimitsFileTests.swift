import ServiceKit
import Testing

@testable import ChromiumServer

@Suite struct LimitsFileTests {
  private func parse(_ text: String) throws(ConfigurationError) -> SessionLimits {
    try LimitsFile.parse(Array(text.utf8), base: SessionLimits())
  }

  @Test func theFileOverridesOnlyTheLimitsItSets() throws {
    var expected = SessionLimits()
    #expect(try parse("{}") == expected)
    expected.concurrency = 4
    expected.idleTimeout = .seconds(120)
    #expect(try parse(#"{"concurrency":4,"idleTimeout":"2m"}"#) == expected)
    let all = try parse(
      #"{"queue":0,"queueTimeout":"1s","sessionTimeout":"2s","connectTimeout":"500ms"}"#)
    #expect(all.queue == 0 && all.queueTimeout == .seconds(1))
    #expect(all.sessionTimeout == .seconds(2) && all.connectTimeout == .milliseconds(500))
  }

  @Test(arguments: [
    ("[]", "object"), ("", "JSON"), (#"{"concurrency":0}"#, "from 1 to 1000"),
    (#"{"concurrency":"4"}"#, "from 1 to 1000"), (#"{"queue":1,"queue":2}"#, "twice"),
    (#"{"idleTimeout":5}"#, "a duration"), (#"{"idleTimeout":"1ms"}"#, "from 10ms"),
    (#"{"idle":"1m"}"#, "allowed: concurrency"),
  ])
  func invalidFilesAreExplained(_ text: String, _ expected: String) {
    #expect {
      try parse(text)
    } throws: { "\($0)".contains(expected) }
  }
}
