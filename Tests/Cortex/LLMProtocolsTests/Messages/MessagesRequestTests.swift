import JSON
import LLMProtocols
import Testing

@Suite struct MessagesRequestTests {
  private func translated(_ body: String, model: String? = nil) throws -> JSONValue {
    try translate(bytes(body), model: model).body
  }

  /// Returns the translation of `messages`.
  private func conversation(_ messages: String) throws -> JSONValue? {
    try translated(#"{"model":"m","max_tokens":5,"messages":\#(messages)}"#)["messages"]
  }

  private func value(_ text: String) throws -> JSONValue { try JSONValue(parsing: text) }

  // Requests recorded from the SDK.

  @Test func plain() throws {
    #expect(
      try text(translate(Fixture.bytes("plain", from: "Anthropic"), model: "gpt-5").body.encoded)
        == #"{"model":"gpt-5","messages":[{"role":"system","content":"Be brief."},"#
        + #"{"role":"user","content":"Grüße 😀"}],"max_tokens":100,"#
        + #""stop":["END"],"user":"u-1"}"#)
  }

  @Test func images() throws {
    let body = try translate(Fixture.bytes("image", from: "Anthropic")).body
    let parts = try #require(body["messages"]?.array?.first?["content"]?.array)
    #expect(parts.count == 3)
    #expect(
      parts[0]["image_url"]?["url"]?.string?.hasPrefix("data:image/png;base64,iVBORw0KGgo") == true)
    #expect(parts[1]["image_url"]?["url"] == "https://example.com/a.png")
    #expect(parts[2] == ["type": "text", "text": "what?"])
  }

  @Test func toolsTheirCallsAndTheirResults() throws {
    let body = try translate(Fixture.bytes("tools", from: "Anthropic")).body
    let messages = try #require(body["messages"]?.array)
    #expect(
      messages.map { $0["role"]?.string } == [
        "system", "user", "assistant", "tool", "tool", "user",
      ])
    #expect(messages[0]["content"] == "A\n\nB")
    #expect(
      try messages[2]
        == value(
          #"""
          {"role":"assistant","content":"Let me look.","reasoning_content":"hm","tool_calls":[
            {"id":"toolu_1","type":"function",
             "function":{"name":"get_weather","arguments":"{\"city\":\"Oslo\"}"}},
            {"id":"toolu_2","type":"function",
             "function":{"name":"get_weather","arguments":"{\"city\":\"Rome\"}"}}]}
          """#))
    #expect(messages[3] == ["role": "tool", "tool_call_id": "toolu_1", "content": "3°C"])
    #expect(messages[4]["content"] == "Error: no data")
    let parts = try #require(messages[5]["content"]?.array)
    #expect(parts.map { $0["type"]?.string } == ["text", "image_url", "text"])
    #expect(parts[0]["text"] == "Attached to the result of tool call toolu_2:")
    #expect(body["stream"] == true)
    #expect(body["stream_options"] == ["include_usage": true])
    #expect(body["tool_choice"] == "required")
    #expect(body["parallel_tool_calls"] == false)
    #expect(body["reasoning_effort"] == "medium")
    #expect(
      try body["tools"]
        == value(
          #"""
          [{"type":"function","function":{"name":"get_weather","description":"Weather of a city",
            "parameters":{"type":"object","properties":{"city":{"type":"string"}},
              "required":["city"]}}}]
          """#))
  }

  @Test func documentsAndStructuredOutput() throws {
    let body = try translate(Fixture.bytes("documents", from: "Anthropic")).body
    #expect(
      try body["messages"]?.array?.first?["content"]
        == value(
          #"""
          [{"type":"file","file":{"filename":"report.pdf",
             "file_data":"data:application/pdf;base64,JVBERi0="}},
           {"type":"text","text":"notes\nsome notes"},
           {"type":"text","text":"T\nhttps://e.com"},{"type":"text","text":"found"},
           {"type":"text","text":"sum up"}]
          """#))
    #expect(body["reasoning_effort"] == "high")
    #expect(body["response_format"]?["json_schema"]?["strict"] == true)
    #expect(body["response_format"]?["json_schema"]?["schema"]?["type"] == "object")
  }

  // Conversations.

  @Test func resultsOfToolsComeFirst() throws {
    let messages = try conversation(
      #"""
      [{"role":"user","content":[{"type":"text","text":"then"},
        {"type":"tool_result","tool_use_id":"a"},
        {"type":"tool_result","tool_use_id":"b","is_error":true,"content":""}]}]
      """#)
    #expect(
      try messages
        == value(
          #"""
          [{"role":"tool","tool_call_id":"a","content":""},
           {"role":"tool","tool_call_id":"b","content":"Error: "},
           {"role":"user","content":"then"}]
          """#))
  }

  @Test func thinkingGoesBackWithItsMessage() throws {
    let messages = try conversation(
      #"""
      [{"role":"user","content":"a"},
       {"role":"assistant","content":[{"type":"redacted_thinking","data":"x"},
         {"type":"thinking","thinking":"t","signature":"s"}]},
       {"role":"assistant","content":[{"type":"tool_use","id":"i","name":"f","input":{ }}]},
       {"role":"system","content":"now"},
       {"role":"user","content":[{"type":"text","text":""}]}]
      """#)
    #expect(
      try messages
        == value(
          #"""
          [{"role":"user","content":"a"},
           {"role":"assistant","content":null,"reasoning_content":"t","tool_calls":[
             {"id":"i","type":"function","function":{"name":"f","arguments":"{ }"}}]},
           {"role":"system","content":"now"},{"role":"user","content":""}]
          """#))
  }

  @Test(arguments: [
    (#""thinking":{"type":"enabled","budget_tokens":1023}"#, "minimal"),
    (#""thinking":{"type":"enabled","budget_tokens":1024}"#, "low"),
    (#""thinking":{"type":"enabled","budget_tokens":2047}"#, "low"),
    (#""thinking":{"type":"enabled","budget_tokens":2048}"#, "medium"),
    (#""thinking":{"type":"enabled","budget_tokens":4095}"#, "medium"),
    (#""thinking":{"type":"enabled","budget_tokens":4096}"#, "high"),
    (#""thinking":{"type":"enabled","budget_tokens":32000}"#, "high"),
    (
      #""thinking":{"type":"enabled","budget_tokens":32000},"output_config":{"effort":"low"}"#,
      "low"
    ),
    (#""thinking":{"type":"adaptive"}"#, nil),
    (#""thinking":{"type":"disabled"}"#, nil),
    (#""output_config":{"effort":"max"}"#, "max"),
  ])
  func thinkingBecomesAnEffort(fields: String, effort: String?) throws {
    let body = try translated(
      #"{"model":"m","max_tokens":5,"messages":[{"role":"user","content":"a"}],\#(fields)}"#)
    #expect(body["reasoning_effort"]?.string == effort)
  }

  @Test func tuningFieldsAreForwardedOrDropped() throws {
    let body = try translated(
      #"""
      {"model":"m","max_tokens":5,"messages":[{"role":"user","content":"a"}],"temperature":0.50,
       "top_p":1,"top_k":3,"service_tier":"standard_only","tools":[],"tool_choice":{"type":"auto"},
       "metadata":{"user_id":"\#(String(repeating: "u", count: 100))"},"inference_geo":"global",
       "cache_control":{"type":"ephemeral"},"mcp_servers":[],"container":null}
      """#)
    #expect(
      try body
        == value(
          #"""
          {"model":"m","messages":[{"role":"user","content":"a"}],"max_tokens":5,
           "temperature":0.5,"top_p":1,"top_k":3,"service_tier":"default",
           "user":"\#(String(repeating: "u", count: 64))"}
          """#))
  }

  // Refusals.

  @Test(arguments: [
    (#"{"max_tokens":1,"messages":[]}"#, "model", "model: Field required"),
    (#"{"model":"m","messages":[]}"#, "max_tokens", "max_tokens: Field required"),
    (#"{"model":"m","max_tokens":0,"messages":[]}"#, "max_tokens", "1 or more"),
    (#"{"model":"m","max_tokens":1}"#, "messages", "Field required"),
    (#"{"model":"m","max_tokens":1,"messages":[]}"#, "messages", "at least one"),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"tool","content":"a"}]}"#,
      "messages.0.role", "'user'"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":[{"type":"text"}]}]}"#,
      "messages.0.content.0.text", "Field required"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":[{"type":"new"}]}]}"#,
      "messages.0.content.0", "'new'"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":[{"type":"image","source":{"type":"base64","media_type":"image/png,x","data":"a"}}]}]}"#,
      "messages.0.content.0.source.media_type", "media type"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":"a"}],"tools":[{"type":"web_search_20250305","name":"web_search"}]}"#,
      "tools.0.type", "not supported"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":"a"}],"mcp_servers":[{}]}"#,
      "mcp_servers", "not supported"
    ),
    (
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","role":"assistant","content":"a"}]}"#,
      "role", "twice"
    ),
  ])
  func errorsNameTheFieldPath(body: String, path: String, part: String) {
    let error = #expect(throws: APIError.self) {
      try translate(bytes(body))
    }
    #expect(error?.status == 400)
    #expect(error?.error.param == path)
    #expect(error?.error.message.contains(part) == true)
  }

  @Test func tokensAreEstimatedInAdvance() throws {
    let image = try GenerationRequest(
      parsing: Fixture.bytes("image", from: "Anthropic"), as: .messages)
    #expect((2000...2100).contains(image.estimatedPromptTokens))
    let body = #"{"model":"m","system":"12345678","messages":[{"role":"user","content":"1234"}]}"#
    #expect(try GenerationRequest(parsing: bytes(body), as: .messages).estimatedPromptTokens == 7)
  }

  @Test func countsAreBounded() {
    let limits = RequestLimits(messages: 2, tools: 1)
    for body in [
      #"{"model":"m","max_tokens":1,"messages":[1,2,3]}"#,
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":["","",""]}]}"#,
      #"{"model":"m","max_tokens":1,"messages":[{"role":"user","content":"a"}],"tools":[1,2]}"#,
    ] {
      let error = #expect(throws: APIError.self) {
        try translate(bytes(body), limits: limits)
      }
      #expect(error?.error.message.contains("more than") == true)
    }
  }
}
