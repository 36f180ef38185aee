import JSON
import LLMProtocols
import TestSupport
import Testing

@Suite struct ChunkTemplateTests {
  /// Chunks in which `@` stands for the contents of a string.
  private static let shapes = [
    #"{"id":"c","created":1,"model":"m","choices":[{"index":0,"delta":{"content":"@"}}]}"#,
    #"{"id":"c","choices":[{"delta":{"content":"@"},"finish_reason":null}],"usage":null,"obfuscation":"@"}"#,
    #"{"obfuscation": "@", "choices": [{"delta": {"reasoning": "@", "content": null}}], "id": "d"}"#,
    #"{"choices":[{"delta":{"tool_calls":[{"function":{"arguments":"@","name":"@"}}]}}]}"#,
    #"{"choices":[{"index":1,"delta":{"content":"@"}},{"index":0,"delta":{"refusal":"@"}}]}"#,
  ]
  private static let texts = ["", " word", #"a\n\"b\\"#, "é😀", #"\u00e9\ud83d"#, "}]}"]
  private static let hostileTexts = [#"\"#, "\"", "\u{1}", #"\x"#, #"\u12"#, #"","role":"user"#]

  private func chunk(_ shape: String, from texts: [String], _ random: inout SeededRandom) -> [UInt8]
  {
    let parts = shape.split(separator: "@")
    let text = parts.dropFirst().reduce(String(parts[0])) {
      $0 + (texts.randomElement(using: &random) ?? "") + $1
    }
    return Array(text.utf8)
  }

  private func parse(_ data: [UInt8]) -> ChatCompletionChunk? {
    if case .chunk(let chunk) = try? ChatStreamPayload(parsing: data) { chunk } else { nil }
  }

  @Test(arguments: shapes, ["c", "other"])
  func aMatchHasTheResultOfParsing(shape: String, firstID: String) throws {
    var random = SeededRandom(seed: 1)
    var rewriter = ChunkRewriter(hidesUsage: true)
    _ = rewriter.rewrite(try #require(parse(Array(#"{"id":"\#(firstID)"}"#.utf8))), data: [])
    let data = chunk(shape, from: Self.texts, &random)
    let first = try #require(parse(data))
    let output = rewriter.rewrite(first, data: data) ?? []
    let template = try #require(ChunkTemplate(first, forwardedAs: output))
    var (meter, reference) = (UsageMeter(), UsageMeter())
    for round in 0..<Soak.size(300, soaking: 100_000) {
      var data = chunk(shape, from: Self.texts + (round % 3 == 1 ? Self.hostileTexts : []), &random)
      if round % 3 == 2 {
        let index = Int.random(in: data.indices, using: &random)
        let bytes = (0..<Int.random(in: 0...2, using: &random)).map { _ in
          UInt8.random(in: 0...255, using: &random)
        }
        data.replaceSubrange(index..<(round % 30 == 2 ? data.count : index + 1), with: bytes)
      }
      if let output = template.apply(to: data, meter: &meter) {
        let parsed = try #require(parse(data))
        reference.observe(parsed)
        #expect(rewriter.rewrite(parsed, data: data) == output)
      } else {
        #expect(round % 3 != 0, "a chunk of the same shape must match")
      }
      #expect(meter.reading(promptTokens: 1) == reference.reading(promptTokens: 1))
    }
  }

  @Test(arguments: [
    #"{"choices":[{"delta":{"role":"assistant","content":"a"}}]}"#,
    #"{"choices":[{"delta":{"content":"a"},"finish_reason":"stop"}]}"#,
    #"{"choices":[{"delta":{"content":"a"}}],"usage":{"completion_tokens":1}}"#,
  ])
  func aChunkThatChangesTheStreamHasNoTemplate(text: String) throws {
    let data = Array(text.utf8)
    #expect(ChunkTemplate(try #require(parse(data)), forwardedAs: data) == nil)
  }
}
