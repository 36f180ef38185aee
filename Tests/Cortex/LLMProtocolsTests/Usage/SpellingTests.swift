import JSON
import LLMProtocols
import Testing

/// A charge depends on what was said, and not on how its JSON was written.
@Suite struct SpellingTests {
  /// The same twelve bytes of plain JSON, as different encoders write them.
  private static let spellings = [
    #"é\n😀中<"#, #"\u00e9\n\ud83d\ude00\u4e2d<"#, #"\u00E9\n\uD83D\uDE00\u4E2D\u003c"#,
  ]

  private func outputTokens(afterTwenty observe: (inout UsageMeter) throws -> Void) rethrows -> Int
  {
    var meter = UsageMeter()
    for _ in 0..<20 { try observe(&meter) }
    return meter.reading(promptTokens: 1).usage.output
  }

  @Test(arguments: [
    ("", 0), ("plain", 5), (#"\n"#, 2), (#"\\u00e9"#, 7), (#"\\\u0041"#, 3),
    (#"\u007f\u0080\u07ff\u0800"#, 8),
  ])
  func anEscapeIsFoundAtEachPosition(contents: String, length: Int) throws {
    for before in 0...260 {
      for after in [0, 1, 130] {
        let text = String(repeating: "u", count: before) + contents
        let string = try json("\"\(text)\(String(repeating: "u", count: after))\"")
        #expect(string.textLength == before + length + after)
      }
    }
  }

  @Test func theHalvesOfASplitPairAddUp() throws {
    #expect(try json(#""\ud83d""#).textLength + json(#""\ude00""#).textLength == 4)
  }

  @Test(arguments: spellings)
  func aBrokenStreamIsEstimatedByItsText(text: String) throws {
    let data = Array(#"{"choices":[{"delta":{"content":"\#(text)"}}]}"#.utf8)
    let chunk = ChatCompletionChunk(try JSONDocument(parsing: data).root)
    let template = try #require(ChunkTemplate(chunk, forwardedAs: data))
    let response = try ResponsesEvent(
      parsing: Array(#"{"type":"response.output_text.delta","delta":"\#(text)"}"#.utf8))
    let block = #"{"type":"content_block_delta","delta":{"type":"text_delta","text":"\#(text)"}}"#
    let message = try #require(MessagesEvent(parsing: Array(block.utf8)))
    let estimates = [
      outputTokens { $0.observe(chunk) }, outputTokens { _ = template.apply(to: data, meter: &$0) },
      outputTokens { $0.observe(response) }, outputTokens { $0.observe(message) },
    ]
    #expect(estimates == [60, 60, 60, 60])
  }

  @Test(arguments: [
    #"{"role":"user","content":"@"}"#, #"{"content":[{"type":"text","text":"@"}]}"#,
    #"{"content":[{"type":"tool_result","content":"@"}]}"#,
    #"{"content":[{"type":"tool_use","input":{"query":"@"}}]}"#,
    #"{"tool_calls":[{"function":{"arguments":"@"}}]}"#, #"{"output":"@"}"#,
  ])
  func aPromptIsEstimatedByItsText(shape: String) throws {
    for repeats in [10, 1000] {
      let estimates = try Self.spellings.map { text in
        let message = shape.replacing("@", with: String(repeating: text, count: repeats))
        let list = try json("[\(message)]")
        return [
          TokenEstimate.prompt(messages: list), TokenEstimate.prompt(messages: nil, tools: list),
          TokenEstimate.tokens(in: list),
        ]
      }
      #expect(Set(estimates).count == 1)
      #expect(estimates[0].allSatisfy { (3 * repeats..<3 * repeats + 30).contains($0) })
    }
  }

  @Test(arguments: [
    ("1000.0", "1e2", "1100"), ("1E3", "100.0", "1.1e3"), (#""1000""#, #""100""#, "1100"),
    ("999.9999", "100.0001", "1100.0"),
  ])
  func aCountIsReadHoweverItIsWritten(input: String, output: String, total: String) throws {
    let usage =
      #"{"prompt_tokens":\#(input),"completion_tokens":\#(output),"total_tokens":\#(total)}"#
    #expect(TokenUsage(try json(usage)) == TokenUsage(input: 1000, output: 100))
  }

  @Test(arguments: ["-1", "-1.0", "1e400", #""nan""#, #""many""#, "true"])
  func whatIsNoCountIsIgnored(count: String) throws {
    #expect(TokenUsage(try json(#"{"prompt_tokens":\#(count)}"#)) == nil)
  }

  @Test(arguments: ["0", "0.0", #""0""#])
  func aZeroInTheLastEventKeepsTheFirstCount(zero: String) throws {
    var meter = UsageMeter()
    for event in [
      #"{"type":"message_start","message":{"usage":{"input_tokens":1000.0}}}"#,
      #"{"type":"message_delta","usage":{"input_tokens":\#(zero),"output_tokens":1e2}}"#,
    ] {
      meter.observe(try #require(MessagesEvent(parsing: Array(event.utf8))))
    }
    #expect(meter.reading(promptTokens: 1).usage == TokenUsage(input: 1000, output: 100))
  }
}
