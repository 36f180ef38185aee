import JSON
import LLMProtocols
import Testing

@Suite struct MessagesResponseTests {
  private func message(
    _ message: String, finish: String = "stop", extra: String = "", thinking: Bool = false
  ) throws -> JSONValue {
    let body =
      #"{"id":"chatcmpl-1","model":"gpt","choices":[{"index":0,"message":\#(message),"#
      + #""finish_reason":"\#(finish)"\#(extra)}],"usage":{"prompt_tokens":10,"#
      + #""completion_tokens":5,"total_tokens":15,"prompt_tokens_details":{"cached_tokens":4},"#
      + #""completion_tokens_details":{"reasoning_tokens":2}}}"#
    return try Translation.messagesFromChat(thinking: thinking).response(to: bytes(body))
  }

  @Test func translatesACompleteMessage() throws {
    #expect(
      try message(#"{"role":"assistant","content":"hi \u00e9"}"#)
        == JSONValue(
          parsing: #"""
            {"id":"msg_1","type":"message","role":"assistant","model":"claude",
             "content":[{"type":"text","text":"hi é"}],"stop_reason":"end_turn",
             "stop_sequence":null,"usage":{"input_tokens":6,"cache_creation_input_tokens":0,
               "cache_read_input_tokens":4,"output_tokens":5,
               "output_tokens_details":{"thinking_tokens":2}}}
            """#))
  }

  @Test(arguments: [
    ("length", "max_tokens"), ("content_filter", "refusal"), ("tool_calls", "end_turn"),
    ("stop", "end_turn"), ("eos", "end_turn"),
  ])
  func stopReasons(finish: String, reason: String) throws {
    #expect(try message(#"{"content":"a"}"#, finish: finish)["stop_reason"]?.string == reason)
  }

  @Test func anUnknownFinishReasonIsAnError() {
    let error = #expect(throws: APIError.self) { try message(#"{"content":"a"}"#, finish: "new") }
    #expect(error?.status == 502)
  }

  @Test func reportsTheMatchedStopSequence() throws {
    let known = try message(#"{"content":"a"}"#, extra: #","stop_reason":"END""#)
    #expect(known["stop_reason"] == "stop_sequence")
    #expect(known["stop_sequence"] == "END")
    let unknown = try message(#"{"content":"a"}"#, extra: #","stop_reason":128009"#)
    #expect(unknown["stop_reason"] == "end_turn")
  }

  @Test func callsBecomeBlocks() throws {
    let translated = try message(
      #"""
      {"content":null,"tool_calls":[
        {"id":"call_1","type":"function","function":{"name":"f","arguments":"{\"a\": [1.0]}"}},
        {"id":"call_2","function":{"name":"g","arguments":""}},
        {"id":"call_3","function":{"name":"h","arguments":"{\"a\":"}},
        {"id":"call_4","function":{"name":"i","arguments":"7"}},
        {"id":"call_5","function":{"name":""}}]}
      """#)
    #expect(
      try translated["content"]
        == JSONValue(
          parsing: #"""
            [{"type":"tool_use","id":"call_1","name":"f","input":{"a":[1.0]}},
             {"type":"tool_use","id":"call_2","name":"g","input":{}},
             {"type":"tool_use","id":"call_3","name":"h","input":{"invalid_json":"{\"a\":"}},
             {"type":"tool_use","id":"call_4","name":"i","input":{"invalid_json":"7"}}]
            """#))
    // Some servers finish calls with "stop".
    #expect(translated["stop_reason"] == "tool_use")
  }

  @Test func callsWithoutAnIDGetDistinctOnes() throws {
    let call = #"{"function":{"name":"f"}}"#
    let blocks = try message(#"{"tool_calls":[\#(call),\#(call)]}"#)["content"]?.array ?? []
    #expect(Set(blocks.compactMap { $0["id"]?.string }.filter { $0.hasPrefix("call_") }).count == 2)
  }

  @Test func refusalsAreTextWithTheirReason() throws {
    let translated = try message(#"{"content":null,"refusal":"I can't."}"#)
    #expect(translated["content"] == [["type": "text", "text": "I can't."]])
    #expect(translated["stop_reason"] == "refusal")
    #expect(translated["stop_details"]?["type"] == "refusal")
  }

  @Test func thinkingIsShownOnlyOnRequest() throws {
    let body = #"{"reasoning_content":"hm","content":"a"}"#
    #expect(try message(body)["content"] == [["type": "text", "text": "a"]])
    #expect(
      try message(body, thinking: true)["content"]
        == [
          ["type": "thinking", "thinking": "hm", "signature": ""], ["type": "text", "text": "a"],
        ])
  }

  @Test func responseWithoutAMessageIsAnError() throws {
    let error = #expect(throws: APIError.self) {
      try Translation.messagesFromChat().response(to: bytes(#"{"choices":[]}"#))
    }
    #expect(error?.status == 502)
  }

  @Test(arguments: [
    (400, "invalid_request_error"), (401, "authentication_error"), (403, "permission_error"),
    (404, "not_found_error"), (413, "request_too_large"), (422, "invalid_request_error"),
    (429, "rate_limit_error"), (500, "api_error"), (502, "api_error"), (503, "overloaded_error"),
    (504, "timeout_error"),
  ])
  func errorsHaveTheTypeOfTheirStatus(status: Int, type: String) throws {
    let error = MessagesError(APIError(status: status, ErrorObject("m \"x\"", type: "t")))
    #expect(
      text(error.encoded(requestID: "req_1"))
        == #"{"type":"error","error":{"type":"\#(type)","message":"m \"x\""},"request_id":"req_1"}"#
    )
  }
}
