import Testing

@testable import LLMProtocols

@Suite struct JSONModeFilterTests {
  @Test(arguments: [
    ("{\"a\":1}", "{\"a\":1}"), ("```json\n{\n \"a\": 1\n}\n```\nDone.", "{\n \"a\": 1\n}"),
    ("Here is {it}:\n\n [{},{}]", "[{},{}]"), (#"{"a":"\n```é"}"#, #"{"a":"\n```é"}"#),
    ("I cannot.", "I cannot."), ("Here: {\n\"a\":[\n{}]} Done.", "{\n\"a\":[\n{}]}"),
    (#"```{"a":"\"}\\"}```"#, #"{"a":"\"}\\"}"#), ("[1,{}]", "[1,{}]"),
  ])
  func onlyTheJSONRemainsHoweverTheTextIsSplit(text: String, expected: String) {
    for fragments in [[text], text.map { String($0) }] {
      var filter = JSONModeFilter()
      let kept = fragments.map { filter.filter(RawText($0)).decoded }.joined()
      #expect(kept + filter.remainder.decoded == expected)
    }
  }
}
