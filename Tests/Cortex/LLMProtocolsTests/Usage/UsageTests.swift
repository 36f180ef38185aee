import JSON
import LLMProtocols
import Testing

@Suite struct UsageTests {
  @Test(arguments: [
    // Chat completions, responses, embeddings, images, transcriptions, realtime.
    (#"{"prompt_tokens":5,"completion_tokens":2,"total_tokens":7}"#, 5, 2, 7),
    (
      #"{"input_tokens":5,"input_tokens_details":{"cached_tokens":3,"cache_write_tokens":1},"output_tokens":2,"output_tokens_details":{"reasoning_tokens":1},"total_tokens":7}"#,
      5, 2, 7
    ),
    (#"{"prompt_tokens":5,"total_tokens":5}"#, 5, 0, 5),
    (
      #"{"input_tokens":5,"input_tokens_details":{"image_tokens":0,"text_tokens":5},"output_tokens":9,"total_tokens":14}"#,
      5, 9, 14
    ),
    (#"{"type":"tokens","input_tokens":5,"output_tokens":2,"total_tokens":7}"#, 5, 2, 7),
    (
      #"{"input_token_details":{"audio_tokens":5},"input_tokens":5,"output_tokens":2,"total_tokens":7}"#,
      5, 2, 7
    ),
  ])
  func readsTheUsageOfEveryEndpoint(body: String, input: Int, output: Int, total: Int) throws {
    let usage = try #require(TokenUsage(try json(body)))
    #expect(usage.input == input)
    #expect(usage.output == output)
    #expect(usage.total == total)
  }

  @Test(arguments: [
    // Anthropic, a proxy in front of it in two formats, DeepSeek, Gemini.
    (
      #"{"input_tokens":2,"cache_read_input_tokens":7,"cache_creation_input_tokens":1,"output_tokens":5,"output_tokens_details":{"thinking_tokens":3}}"#,
      1
    ),
    (
      #"{"prompt_tokens":10,"cache_read_input_tokens":7,"cache_creation_input_tokens":1,"completion_tokens":5,"completion_tokens_details":{"reasoning_tokens":3}}"#,
      1
    ),
    (
      #"{"input_tokens":10,"input_tokens_details":{"cached_tokens":7},"cache_read_input_tokens":7,"output_tokens":5,"output_tokens_details":{"reasoning_tokens":3}}"#,
      0
    ),
    (
      #"{"prompt_tokens":10,"prompt_cache_hit_tokens":7,"prompt_cache_miss_tokens":3,"completion_tokens":5,"completion_tokens_details":{"reasoning_tokens":3}}"#,
      0
    ),
    (
      #"{"prompt_tokens":10,"prompt_tokens_details":{"cached_tokens":7},"completion_tokens":2,"total_tokens":15}"#,
      0
    ),
  ])
  func providersThatCountDifferentlyGiveTheSameUsage(body: String, cacheWrite: Int) throws {
    var expected = TokenUsage(input: 10, output: 5)
    (expected.cachedInput, expected.cacheWrite, expected.reasoning) = (7, cacheWrite, 3)
    #expect(TokenUsage(try json(body)) == expected)
  }

  @Test(arguments: ["null", "7", "{}", "[]", #"{"type":"duration","seconds":3.5}"#])
  func countsNothingElse(body: String) throws {
    #expect(TokenUsage(try json(body)) == nil)
  }

  @Test(arguments: [
    #"{"data":[],"usage":{"prompt_tokens":3,"total_tokens":3}}"#,
    #"{"type":"image_generation.completed","usage":{"input_tokens":3,"total_tokens":3}}"#,
    #"{"type":"response.completed","response":{"usage":{"input_tokens":3,"total_tokens":3}}}"#,
    #"{"usage":null,"response":{"usage":{"input_tokens":3,"total_tokens":3}}}"#,
  ])
  func findsUsageInBodiesAndEvents(body: String) {
    #expect(TokenUsage.find(in: bytes(body)) == TokenUsage(input: 3))
  }

  @Test(arguments: ["", "RIFF usage", #"{"text":""usage""}"#, #"{"usage":{}"#, #"["usage"]"#])
  func findsNoneElsewhere(body: String) {
    #expect(TokenUsage.find(in: bytes(body)) == nil)
  }

  @Test func absurdCountsCannotOverflow() throws {
    let text =
      #"{"prompt_tokens":9223372036854775807,"completion_tokens":9223372036854775807,"#
      + #""total_tokens":-5}"#
    let usage = try #require(TokenUsage(try json(text)))
    #expect(usage.total == 1 << 41)
    #expect((usage + usage).input == 1 << 41)
  }

  @Test func reportedUsageOverridesTheEstimate() throws {
    let encoder = ChunkEncoder(id: "c", model: "m", created: 1, includesUsage: true)
    var meter = UsageMeter()
    meter.observe(ChatCompletionChunk(try json(text(encoder.role()))))
    for _ in 0..<10 { meter.observe(ChatCompletionChunk(try json(text(encoder.content("word "))))) }
    let estimate = meter.reading(promptTokens: 100)
    #expect(estimate.isEstimate)
    #expect(estimate.usage == TokenUsage(input: 100, output: 13))
    let counted = TokenUsage(input: 90, output: 10)
    meter.observe(ChatCompletionChunk(try json(text(encoder.usage(counted)))))
    #expect(meter.reading(promptTokens: 100) == .init(usage: counted, isEstimate: false))
  }

  @Test func aResponsesStreamIsCountedAtItsEnd() throws {
    var meter = UsageMeter()
    let events = [
      #"{"type":"response.created","sequence_number":0,"response":{"id":"r","usage":null}}"#,
      #"{"type":"response.output_text.delta","sequence_number":1,"delta":"hello"}"#,
      #"{"type":"response.audio.delta","sequence_number":2,"delta":"AAAAAAAAAAAAAAAAAAAA"}"#,
    ]
    for event in events {
      let event = try ResponsesEvent(parsing: bytes(event))
      #expect(!event.isLast)
      meter.observe(event)
    }
    #expect(meter.reading(promptTokens: 1).usage == TokenUsage(input: 1, output: 2))
    let last = try ResponsesEvent(
      parsing: bytes(
        #"{"type":"response.completed","response":{"usage":{"input_tokens":4,"output_tokens":6,"total_tokens":10}}}"#
      ))
    #expect(last.isLast)
    meter.observe(last)
    #expect(meter.reported == TokenUsage(input: 4, output: 6))
  }

  @Test func errorsOfAResponsesStream() throws {
    let flat = try ResponsesEvent(
      parsing: bytes(#"{"type":"error","code":"c","message":"m","param":null,"sequence_number":3}"#)
    )
    #expect(flat.error == ErrorObject("m", type: "server_error", code: "c"))
    #expect(flat.isLast)
    let failed = try ResponsesEvent(
      parsing: bytes(
        #"{"type":"response.failed","response":{"error":{"code":"server_error","message":"m"}}}"#))
    #expect(failed.error == ErrorObject("m", type: "api_error", code: "server_error"))
    let ours = ResponsesEvent.encodeError(
      APIError.badGateway("gone").error, sequenceNumber: 8)
    let read = try ResponsesEvent(parsing: ours)
    #expect(read.sequenceNumber == 8)
    let last = Array(#"{"type":"x","sequence_number":\#(Int.max)}"#.utf8)
    #expect(try ResponsesEvent(parsing: last).sequenceNumber == nil)
    #expect(read.error?.message == "gone")
  }

  @Test func aRealtimeSessionIsCountedByItsResponses() {
    let done =
      #"{"event_id":"e","type":"response.done","response":{"usage":{"input_tokens":3,"output_tokens":4,"total_tokens":7}}}"#
    #expect(RealtimeEvent.usage(in: bytes(done))?.tokens == TokenUsage(input: 3, output: 4))
    // "usage" occurs in the model's text, not as a field.
    let delta =
      #"{"type":"response.text.delta","delta":"response.done","usage":{"total_tokens":1}}"#
    #expect(RealtimeEvent.usage(in: bytes(delta)) == nil)
    #expect(RealtimeEvent.usage(in: bytes("response.done")) == nil)
    #expect(RealtimeEvent.usage(in: []) == nil)
  }

  @Test func modelsAreReadAsTheyAreListed() throws {
    let body =
      #"{"object":"list","data":[{"id":"a","object":"model","x":[1]},{"no":1},{"id":"b"}]}"#
    let models = try ModelList(parsing: bytes(body)).models
    #expect(models.map(\.id) == ["a", "b"])
    #expect(text(models[0].raw) == #"{"id":"a","object":"model","x":[1]}"#)
  }
}
