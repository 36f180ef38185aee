import JSON
import LLMProtocols
import Testing

/// OpenAI's limit is 64 bytes.
@Suite struct ToolNamesTests {
  private static let long = "mcp__" + String(repeating: "server_", count: 12) + "_read"
  private static let other = "mcp__" + String(repeating: "server_", count: 12) + "_write"

  private func request() throws -> (body: JSONValue, translation: Translation) {
    try translate(
      bytes(
        #"""
        {"model":"m","max_tokens":5,"tools":[{"name":"\#(Self.long)","input_schema":{}},
           {"name":"\#(Self.other)","input_schema":{}},{"name":"short","input_schema":{}}],
         "tool_choice":{"type":"tool","name":"\#(Self.long)"},
         "messages":[{"role":"user","content":"a"},{"role":"assistant","content":[
           {"type":"tool_use","id":"i","name":"\#(Self.long)","input":{}}]}]}
        """#))
  }

  private func upstreamNames() throws -> [String] {
    let body = try request().body
    return (body["tools"]?.array ?? []).compactMap { $0["function"]?["name"]?.string }
  }

  @Test func longNamesAreShortenedConsistently() throws {
    let names = try upstreamNames()
    #expect(names.count == 3)
    #expect(Set(names).count == 3)
    #expect(names.allSatisfy { $0.utf8.count <= 64 })
    #expect(names[2] == "short")
    let body = try request().body
    #expect(body["tool_choice"]?["function"]?["name"]?.string == names[0])
    let call = body["messages"]?.array?.last?["tool_calls"]?.array?.first
    #expect(call?["function"]?["name"]?.string == names[0])
  }

  @Test func responsesRestoreOriginalNames() throws {
    let names = try upstreamNames()
    let translation = try request().translation
    let calls = names.enumerated().map { index, name in
      #"{"index":\#(index),"id":"i\#(index)","function":{"name":"\#(name)","arguments":"{}"}}"#
    }.joined(separator: ",")
    let message = try translation.response(
      to: bytes(
        #"{"choices":[{"message":{"tool_calls":[\#(calls)]},"finish_reason":"tool_calls"}]}"#))
    let expected = [Self.long, Self.other, "short"]
    #expect(message["content"]?.array?.compactMap { $0["name"]?.string } == expected)
    var translator = translation.makeStreamTranslator()
    let payload = bytes(#"{"choices":[{"index":0,"delta":{"tool_calls":[\#(calls)]}}]}"#)
    let events = translator.events(for: payload) + translator.events(for: bytes("[DONE]"))
    let streamed = try events.filter { $0.name == "content_block_start" }.map {
      try JSONValue(parsing: $0.data)["content_block"]?["name"]?.string
    }
    #expect(streamed == expected)
  }
}
