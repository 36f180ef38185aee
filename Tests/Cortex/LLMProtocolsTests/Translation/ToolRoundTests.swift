import JSON
import LLMProtocols
import Testing

/// What a provider attaches to a tool call goes back to it, through a client of another API.
@Suite struct ToolRoundTests {
  private static let user: JSONValue = ["role": "user", "content": "go"]

  /// Returns the provider's second request, after a Messages client has echoed `response`.
  private func secondRequest(after response: String, thinking: JSONValue) throws -> JSONValue {
    var request: JSONValue = ["model": "m", "max_tokens": 9, "messages": [Self.user]]
    request["thinking"] = thinking
    let content = try #require(
      translate(request.encoded).translation.response(to: bytes(response))["content"])
    let id = try #require(content.array?.first { $0["type"] == "tool_use" }?["id"])
    request["messages"] = [
      Self.user, ["role": "assistant", "content": content],
      ["role": "user", "content": [["type": "tool_result", "tool_use_id": id, "content": "ok"]]],
    ]
    return try translate(request.encoded).body
  }

  @Test(arguments: [
    (#""reasoning_content":"hm","#, "", #"{"type":"adaptive"}"#),
    (#""reasoning_content":"hm","#, "", #"{"type":"adaptive","display":"omitted"}"#),
    ("", #""extra_content":{"google":{"thought_signature":"a+b/c="}},"#, "null"),
    (#""extra_content":{"google":{"thought_signature":"x"}},"#, "", "null"),
    (#""reasoning_details":[{"type":"reasoning.encrypted","data":"x"}],"#, "", "null"),
  ])
  func aChatProviderGetsItsMessageBack(ofMessage: String, ofCall: String, thinking: String)
    throws
  {
    let message =
      #"{"role":"assistant","content":null,\#(ofMessage)"tool_calls":[{\#(ofCall)"id":"c","#
      + #""type":"function","function":{"name":"f","arguments":"{}"}}]}"#
    let request = try secondRequest(
      after: #"{"choices":[{"message":\#(message)}]}"#, thinking: JSONValue(parsing: thinking))
    let result: JSONValue = ["role": "tool", "tool_call_id": "c", "content": "ok"]
    #expect(try request["messages"] == [Self.user, JSONValue(parsing: message), result])
  }

  @Test func anEmptyLastMessageDoesNotBecomeAPrefill() {
    let request: JSONValue = [
      "messages": [
        Self.user, ["role": "assistant", "content": "a"], ["role": "user", "content": " "],
      ]
    ]
    let error = #expect(throws: APIError.self) {
      try translate(request.encoded, from: .chat, to: .messages)
    }
    #expect(error?.error.param == "messages")
  }

  @Test(arguments: [true, false])
  func thinkingContinuesOnlyIfAChatClientReturnsItsSignature(returnsIt: Bool) throws {
    var request: JSONValue = ["model": "m", "reasoning_effort": "low", "messages": [Self.user]]
    let call: JSONValue = ["type": "tool_use", "id": "c", "name": "f", "input": [:]]
    let content: JSONValue = [
      ["type": "thinking", "thinking": "hm", "signature": "s"],
      ["type": "redacted_thinking", "data": "d"], call,
    ]
    let first = try translate(request.encoded, from: .chat, to: .messages)
    #expect(first.body["thinking"] == ["type": "enabled", "budget_tokens": 1024])
    let response = try first.translation.response(to: (["content": content] as JSONValue).encoded)
    var message = try #require(response["choices"]?.array?.first?["message"])
    if !returnsIt { message["reasoning_details"] = nil }
    request["messages"] = [
      Self.user, message, ["role": "tool", "tool_call_id": "c", "content": ""],
    ]
    let second = try translate(request.encoded, from: .chat, to: .messages)
    #expect(second.body["messages"]?.array?[1]["content"] == (returnsIt ? content : [call]))
    #expect(second.body["thinking"] == (returnsIt ? first.body["thinking"] : nil))
    #expect(second.translation.ignoredFields == (returnsIt ? [] : ["reasoning_effort"]))
  }
}
