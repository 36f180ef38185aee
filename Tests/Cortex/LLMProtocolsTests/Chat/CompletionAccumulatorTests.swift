import JSON
import TestSupport
import Testing

@testable import LLMProtocols

@Suite struct CompletionAccumulatorTests {
  private func accumulated(
    _ chunks: [String], limits: CompletionAccumulator.Limits = .init()
  ) throws -> CompletionAccumulator {
    var accumulator = CompletionAccumulator()
    accumulator.limits = limits
    for chunk in chunks { try accumulator.add(ChatCompletionChunk(json(chunk))) }
    return accumulator
  }

  private func choice(_ delta: String, index: Int = 0, finish: String? = nil) -> String {
    let reason = finish.map { "\"\($0)\"" } ?? "null"
    return #"{"id":"c","created":1,"model":"m","choices":[{"index":\#(index),"#
      + #""delta":\#(delta),"finish_reason":\#(reason)}]}"#
  }

  @Test func concatenatesText() throws {
    let whole = try accumulated([
      choice(#"{"role":"assistant","content":""}"#), choice(#"{"content":"Hel"}"#),
      choice(#"{"content":"lo \ud83d"}"#), choice(#"{"content":"\ude00"}"#),
      choice("{}", finish: "stop"),
    ])
    #expect(whole.choices.count == 1)
    // Each delta holds half of a surrogate pair.
    #expect(whole.choices[0].content == "Hello 😀")
    #expect(whole.choices[0].finishReason == "stop")
  }

  @Test func mergesInterleavedToolCallsByIndex() throws {
    let whole = try accumulated([
      choice(
        #"{"content":null,"tool_calls":[{"index":0,"id":"a","type":"function","function":{"name":"f","arguments":""}}]}"#
      ),
      choice(
        #"{"tool_calls":[{"index":1,"id":"b","type":"function","function":{"name":"g","arguments":""}}]}"#
      ),
      choice(#"{"tool_calls":[{"index":1,"function":{"arguments":"{\"y\""}}]}"#),
      choice(
        #"{"tool_calls":[{"index":0,"function":{"arguments":"{\"x\":"}},{"index":1,"function":{"arguments":":2}"}}]}"#
      ),
      choice(#"{"tool_calls":[{"index":0,"function":{"arguments":"1}"}}]}"#),
      choice("{}", finish: "tool_calls"),
    ])
    #expect(
      whole.choices[0].toolCalls == [
        .init(id: "a", name: "f", arguments: #"{"x":1}"#),
        .init(id: "b", name: "g", arguments: #"{"y":2}"#),
      ])
    #expect(whole.choices[0].content == nil)
    let body = try JSONDocument(parsing: whole.encoded).root
    let message = try #require(body.member("choices")?.elements.first?.member("message"))
    #expect(
      text(try #require(message.member("tool_calls")?.rawBytes))
        == #"[{"id":"a","type":"function","function":{"name":"f","arguments":"{\"x\":1}"}},"#
        + #"{"id":"b","type":"function","function":{"name":"g","arguments":"{\"y\":2}"}}]"#)
  }

  @Test func callsWithoutIndexAreToldApartByID() throws {
    let whole = try accumulated([
      choice(#"{"tool_calls":[{"id":"a","function":{"name":"f","arguments":"{"}}]}"#),
      choice(#"{"tool_calls":[{"id":"a","function":{"name":"f","arguments":"}"}}]}"#),
      choice(#"{"tool_calls":[{"id":"b","function":{"name":"g","arguments":"{"}}]}"#),
      choice(#"{"tool_calls":[{"function":{"arguments":"}"}}]}"#),
    ])
    #expect(
      whole.choices[0].toolCalls == [
        .init(id: "a", name: "f", arguments: "{}"), .init(id: "b", name: "g", arguments: "{}"),
      ])
  }

  @Test func callsWithTheSameIndexAreToldApartByIDAndName() throws {
    let whole = try accumulated([
      choice(#"{"tool_calls":[{"index":0,"id":"a","function":{"name":"f","arguments":"{}"}}]}"#),
      choice(#"{"tool_calls":[{"index":0,"id":"b","function":{"name":"g","arguments":"{"}}]}"#),
      choice(#"{"tool_calls":[{"index":0,"id":"x","function":{"arguments":"}"}}]}"#),
      choice(#"{"tool_calls":[{"index":1,"id":"c","function":{"name":"h","arguments":"{}"}}]}"#),
      choice(#"{"tool_calls":[{"index":5,"id":"d","function":{"name":"i","arguments":"{}"}}]}"#),
    ])
    #expect(whole.choices[0].toolCalls.map(\.id) == ["a", "b", "c", "d"])
    #expect(whole.choices[0].toolCalls.map(\.arguments) == ["{}", "{}", "{}", "{}"])
  }

  @Test func callsWithoutIDsAreToldApartByTheirArguments() throws {
    let call = choice(#"{"tool_calls":[{"index":0,"function":{"name":"f","arguments":"{}"}}]}"#)
    #expect(try accumulated([call, call]).choices[0].toolCalls.map(\.arguments) == ["{}", "{}"])
  }

  @Test func keepsProviderExtensions() throws {
    let whole = try accumulated([
      choice(#"{"reasoning_content":"I ","annotations":[{"type":"url_citation"}]}"#),
      choice(#"{"reasoning_content":"think","annotations":[{"type":"other"}]}"#),
      choice(
        #"{"tool_calls":[{"index":0,"id":"a","type":"function","extra_content":{"signature":"s"},"function":{"name":"f","arguments":"{}"}}]}"#
      ),
      choice(#"{"function_call":{"name":"f","arguments":"{"}}"#),
      choice(#"{"function_call":{"arguments":"}"}}"#),
      choice(#"{"audio":{"id":"u","transcript":"a"}}"#),
      choice(#"{"audio":{"transcript":"b","expires_at":5}}"#),
    ])
    var writer = JSONWriter()
    whole.choices[0].writeMessage(to: &writer)
    #expect(
      try JSONValue(parsing: writer.bytes)
        == JSONValue(
          parsing: #"""
            {"role":"assistant","content":null,"refusal":null,"reasoning_content":"I think",
             "annotations":[{"type":"url_citation"},{"type":"other"}],
             "tool_calls":[{"id":"a","type":"function","extra_content":{"signature":"s"},
               "function":{"name":"f","arguments":"{}"}}],
             "function_call":{"name":"f","arguments":"{}"},
             "audio":{"id":"u","transcript":"ab","expires_at":5}}
            """#))
  }

  @Test func choicesLogprobsAndUsage() throws {
    let whole = try accumulated([
      choice(#"{"content":"b"}"#, index: 1), choice(#"{"content":"a"}"#),
      #"{"choices":[{"index":0,"delta":{"content":"c"},"logprobs":{"content":[{"token":"c","logprob":-1.5}],"refusal":null},"finish_reason":null}]}"#,
      #"{"choices":[{"index":0,"delta":{},"logprobs":{"content":[{"token":"d","logprob":-2}],"refusal":null},"finish_reason":"length","stop_reason":7}]}"#,
      #"{"choices":[],"system_fingerprint":"fp","service_tier":"default","usage":{"prompt_tokens":1,"completion_tokens":2,"total_tokens":3,"x":{"y":1}}}"#,
    ])
    #expect(whole.choices.map(\.index) == [0, 1])
    #expect(
      try JSONValue(parsing: whole.encoded)
        == JSONValue(
          parsing: #"""
            {"id":"c","object":"chat.completion","created":1,"model":"m","choices":[
              {"index":0,"message":{"role":"assistant","refusal":null,"content":"ac"},
               "logprobs":{"content":[{"token":"c","logprob":-1.5},{"token":"d","logprob":-2}],
                 "refusal":null},"finish_reason":"length","stop_reason":7},
              {"index":1,"message":{"role":"assistant","refusal":null,"content":"b"},
               "logprobs":null,"finish_reason":null}],
             "usage":{"prompt_tokens":1,"completion_tokens":2,"total_tokens":3,"x":{"y":1}},
             "service_tier":"default","system_fingerprint":"fp"}
            """#))
  }

  @Test func accumulatedSizeIsBounded() throws {
    let limits = CompletionAccumulator.Limits(bytes: 2000, choices: 2, toolCalls: 2, members: 3)
    #expect(throws: AccumulationError.tooManyChoices(limit: 2)) {
      try accumulated((0..<3).map { choice("{}", index: $0) }, limits: limits)
    }
    let lists = [2, -1, Int.max].map { #"{"annotations":[{"index":\#($0)}]}"# }
    for delta in lists + [#"{"tool_calls":[{"index":0},{"index":1},{"index":2}]}"#] {
      #expect(throws: AccumulationError.tooManyToolCalls(limit: 2)) {
        try accumulated([choice(delta)], limits: limits)
      }
    }
    #expect(throws: AccumulationError.tooManyMembers(limit: 3)) {
      try accumulated([choice(#"{"a":1,"b":2,"c":3,"d":4}"#)], limits: limits)
    }
    #expect(throws: AccumulationError.tooLong(limit: 2000)) {
      try accumulated(Array(repeating: choice(#"{"content":"x"}"#), count: 30), limits: limits)
    }
  }

  @Test func anySplitGivesTheSameText() throws {
    var random = SeededRandom(seed: 5)
    for _ in 0..<Soak.size(50, soaking: 200) {
      let alphabet = ["a", "\"", "\\", "\n", "é", "😀", "{", "}"]
      let pieces = (0..<Int.random(in: 0...20, using: &random)).map { _ in
        alphabet.randomElement(using: &random) ?? ""
      }
      let encoder = ChunkEncoder(id: "c", model: "m", created: 1, includesUsage: false)
      var accumulator = CompletionAccumulator()
      for piece in pieces {
        try accumulator.add(ChatCompletionChunk(json(text(encoder.content(piece)))))
      }
      #expect(accumulator.choices.first?.content ?? "" == pieces.joined())
    }
  }
}
