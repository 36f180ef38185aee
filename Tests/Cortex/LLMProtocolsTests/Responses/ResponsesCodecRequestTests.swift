import JSON
import TestSupport
import Testing

@testable import LLMProtocols

@Suite struct ResponsesCodecRequestTests {
  /// The forms that Codex CLI 0.169 and the openai SDK send.
  private static let conversation = #"""
    {"model":"m","instructions":"Be brief.","stream":true,"store":false,"max_output_tokens":9,
    "reasoning":{"effort":"low","context":"all_turns"},"include":["reasoning.encrypted_content"],
    "text":{"verbosity":"low","format":{"type":"json_schema","name":"n","schema":{"type":"object"}}},
    "prompt_cache_key":"k","tool_choice":"auto","parallel_tool_calls":false,
    "tools":[{"type":"tool_search","execution":"client","parameters":{"type":"object"}},
      {"type":"web_search","external_web_access":false}],
    "input":[
      {"type":"additional_tools","role":"developer","tools":[
        {"type":"namespace","name":"functions","description":"","tools":[
          {"type":"custom","name":"exec",
           "format":{"type":"grammar","syntax":"lark","definition":"start: /.+/"}}]}]},
      {"role":"developer","content":[{"type":"input_text","text":"No tables."}]},
      {"role":"user","content":[{"type":"input_text","text":"Look."},
        {"type":"input_image","image_url":"data:image/png;base64,AA==","detail":"original"},
        {"type":"input_file","filename":"a.pdf","file_data":"AA=="}]},
      {"type":"reasoning","id":"rs_1","summary":[{"type":"summary_text","text":"Hm."}],
       "content":null,"encrypted_content":"cortex:encrypted:ZW5j"},
      {"type":"web_search_call","id":"ws_1","status":"completed"},
      {"type":"message","id":"msg_1","role":"assistant","status":"completed","phase":"commentary",
       "content":[{"type":"output_text","text":"Wait.","annotations":[]}]},
      {"type":"custom_tool_call","call_id":"a","name":"exec","input":"ls"},
      {"type":"tool_search_call","call_id":"b","execution":"client","arguments":{"query":"q"}},
      {"type":"custom_tool_call_output","call_id":"a","output":[{"type":"input_text","text":"x"}]},
      {"type":"tool_search_output","call_id":"b","execution":"client","tools":[
        {"type":"namespace","name":"clock","description":"Time.","tools":[
          {"type":"function","name":"now","description":"Reads it.","strict":true}]}]},
      {"type":"function_call","call_id":"c","namespace":"clock","name":"now","arguments":"{}"},
      {"type":"function_call_output","call_id":"c","output":"noon"}]}
    """#

  private func decode(_ body: String) throws -> ModelRequest {
    try ResponsesCodec().decodeRequest(
      RequestField(node: json(body)), limits: RequestLimits())
  }

  private func input(for parts: [ModelMessage.Part]) throws -> [JSONValue] {
    var request = ModelRequest(api: .chat, messages: [ModelMessage(role: .assistant, parts: parts)])
    return try #require(ResponsesCodec().encode(&request)["input"]?.array)
  }

  @Test func aConversationPassesThroughTheCommonModel() throws {
    var request = try decode(Self.conversation)
    #expect(request.messages.map(\.role) == [.system, .user, .assistant, .user, .assistant, .user])
    #expect(
      request.ignoredFields == [
        "prompt_cache_key", "reasoning.context", "text.verbosity", "tools.1",
      ])
    let expected = #"""
      {"model":"m","stream":true,"store":false,"max_output_tokens":9,
      "reasoning":{"effort":"low","summary":"auto"},"include":["reasoning.encrypted_content"],
      "text":{"format":{"type":"json_schema","name":"n","schema":{"type":"object"},"strict":false}},
      "tool_choice":"auto","parallel_tool_calls":false,
      "tools":[
        {"type":"function","name":"tool_search","strict":false,
         "parameters":{"type":"object","properties":{}}},
        {"type":"function","name":"exec","strict":false,"description":
         "Pass the tool's raw text as the string argument `input`. \#
      It must match this lark grammar:\nstart: /.+/",
         "parameters":{"type":"object","properties":{"input":{"type":"string"}},
           "required":["input"],"additionalProperties":false}},
        {"type":"function","name":"clock__now","description":"Time.\n\nReads it.","strict":true,
         "parameters":{"type":"object","properties":{}}}],
      "input":[
        {"type":"message","role":"system","content":"Be brief.\n\nNo tables."},
        {"type":"message","role":"user","content":[{"type":"input_text","text":"Look."},
          {"type":"input_image","image_url":"data:image/png;base64,AA==","detail":"high"},
          {"type":"input_file","filename":"a.pdf","file_data":"data:application/pdf;base64,AA=="}]},
        {"type":"reasoning","summary":[{"type":"summary_text","text":"Hm."}],
         "encrypted_content":"ZW5j"},
        {"type":"message","role":"assistant","content":"Wait."},
        {"type":"function_call","call_id":"a","name":"exec","arguments":"{\"input\":\"ls\"}"},
        {"type":"function_call","call_id":"b","name":"tool_search",
         "arguments":"{\"query\":\"q\"}"},
        {"type":"function_call_output","call_id":"a","output":"x"},
        {"type":"function_call_output","call_id":"b",
         "output":"{\"loaded_tools\":[\"clock__now\"]}"},
        {"type":"function_call","call_id":"c","name":"clock__now","arguments":"{}"},
        {"type":"function_call_output","call_id":"c","output":"noon"}]}
      """#
    #expect(try ResponsesCodec().encode(&request) == JSONValue(parsing: expected))
  }

  @Test(arguments: [
    (#""previous_response_id":"r""#, "previous_response_id"),
    (#""conversation":{"id":"c"}"#, "conversation"),
    (#""prompt":{"id":"p"}"#, "prompt"),
    (#""background":true"#, "background"),
    (#""top_logprobs":2"#, "top_logprobs"),
    (#""include":["message.output_text.logprobs"]"#, "include.0"),
    (#""reasoning":{"effort":"huge"}"#, "reasoning.effort"),
    (#""tools":[{"type":"file_search"}]"#, "tools.0"),
    (#""tools":[{"type":"function","name":""}]"#, "tools.0.name"),
    (#""tools":[{"type":"function","name":"f"},{"type":"custom","name":"f"}]"#, "tools.1"),
    (#""tool_choice":"required""#, "tool_choice"),
    (#""tool_choice":{"type":"function","name":"f"}"#, "tool_choice"),
    (#""input":[]"#, "input"),
    (#""input":[{"id":"msg_1"}]"#, "input.0"),
    (#""input":[{"type":"compaction"}]"#, "input.0"),
    (#""input":[{"role":"tool","content":"x"}]"#, "input.0.role"),
    (#""input":[{"role":"user","content":[{"type":"input_audio"}]}]"#, "input.0.content.0"),
  ])
  func errorsNameTheField(member: String, param: String) {
    let input = member.hasPrefix(#""input""#) ? "" : #","input":"Hi""#
    let error = #expect(throws: APIError.self) { try decode("{\(member)\(input)}") }
    #expect(error?.status == 400)
    #expect(error?.error.param == param)
  }

  @Test(
    arguments: [
      (#""auto""#, ["f", "g"], false),
      (#"{"type":"web_search_preview"}"#, [], true),
      (#"{"type":"allowed_tools","mode":"auto","tools":[{"type":"web_search"}]}"#, [], true),
      (
        #"{"type":"allowed_tools","mode":"auto","tools":[{"type":"function","name":"g"}]}"#, ["g"],
        nil
      ),
    ] as [(String, [String], Bool?)])
  func theChoiceSelectsTools(choice: String, names: [String], requiresSearch: Bool?) throws {
    let request = try decode(
      #"""
      {"input":"Hi","tool_choice":\#(choice),"tools":[{"type":"function","name":"f"},
      {"type":"function","name":"g"},{"type":"web_search"}]}
      """#)
    #expect(request.tools.map(\.name) == names)
    #expect(request.webSearch?.isRequired == requiresSearch)
  }

  @Test func onlyReasoningThatTheProviderCanReadIsReturned() throws {
    let items = try input(for: [
      .reasoning("foreign", ReasoningSignature(.thinking, "s")), .text("Hi"),
      .reasoning("plain", nil),
    ])
    #expect(items.map { $0["type"] } == ["reasoning", "message"])
    #expect(items.first?["content"] == [["type": "reasoning_text", "text": "plain"]])
    #expect(try input(for: [.reasoning("alone", nil)]).isEmpty)
  }

  @Test func longCallIDsAreShortenedAndStayDistinct() throws {
    let long = String(repeating: "x", count: 80)
    let items = try input(
      for: ["a", "b"].map { .toolCall(id: ToolCallID(long + $0), name: "f", arguments: "") })
    let ids = Set(items.compactMap { $0["call_id"]?.string })
    #expect(ids.map(\.count) == [64, 64])
  }

  @Test func stopSequencesAreRefusedAndTopKIsIgnored() throws {
    for (api, param) in [(ModelAPI.chat, "stop"), (.messages, "stop_sequences")] {
      var request = ModelRequest(api: api, stopSequences: ["x"])
      let error = #expect(throws: APIError.self) { try ResponsesCodec().encode(&request) }
      #expect(error?.error.param == param)
    }
    var request = ModelRequest(api: .messages, topK: 3, effort: "none")
    #expect(
      try ResponsesCodec().encode(&request)
        == ["input": [], "store": false, "reasoning": ["effort": "none"]])
    #expect(request.ignoredFields == ["top_k"])
  }

  @Test func mutatedRequestsAreTranslatedOrRefusedWithAField() throws {
    let original = try JSONValue(parsing: Self.conversation)
    var accepted = 0
    for seed in 0..<UInt64(Soak.size(500, soaking: 50_000)) {
      var random = SeededRandom(seed: seed)
      let body = original.withRandomDamage(using: &random).withRandomDamage(using: &random)
      do {
        var request = try decode(text(body.encoded))
        #expect(request.messages.allSatisfy { !$0.parts.isEmpty }, "seed \(seed)")
        _ = try JSONValue(parsing: ResponsesCodec().encode(&request).encoded)
        accepted += 1
      } catch let error as APIError {
        #expect(error.status == 400 && error.error.param != nil, "seed \(seed)")
      }
    }
    #expect(accepted > 0)
  }
}

extension JSONValue {
  /// Returns a copy in which one nested value is removed or replaced.
  func withRandomDamage(using random: inout SeededRandom) -> JSONValue {
    let replacements: [JSONValue?] = [
      nil, .null, true, 0, -1, .number("1e999"), "", "message", "function_call", [], [:], [[:]],
    ]
    func damage(_ child: JSONValue?) -> JSONValue? {
      let isLeaf = child?.array == nil && child?.object == nil
      guard isLeaf || Int.random(in: 0..<5, using: &random) == 0 else {
        return child?.withRandomDamage(using: &random)
      }
      return replacements.randomElement(using: &random) ?? nil
    }
    if var elements = array, let index = elements.indices.randomElement(using: &random) {
      elements[index] = damage(elements[index]) ?? .null
      return .array(elements)
    }
    guard var object, let key = object.members.randomElement(using: &random)?.key else {
      return self
    }
    object[key] = damage(object[key])
    return .object(object)
  }
}
