import Agent
import JSON
import LLMProtocols
import Testing

/// Client tools combined with server tools.
struct ClientToolTests {
  private let mine: JSONValue = [
    ["type": "function", "function": ["name": "ask_user", "parameters": ["type": "object"]]]
  ]

  private func request(_ more: [JSONValue] = []) -> JSONValue {
    var request = question
    request["tools"] = mine
    request["messages"] = .array(question.messages + more)
    return request
  }

  /// Builds the client's next request, with the response and its tools' results.
  private func followUpRequest(_ choice: AccumulatedChoice) throws -> [JSONValue] {
    var writer = JSONWriter()
    choice.writeMessage(to: &writer)
    return [try JSONValue(parsing: writer.bytes)]
      + choice.toolCalls.map {
        ["role": "tool", "tool_call_id": .string($0.id), "content": .string("red")]
      }
  }

  private let look = TestTool("look") { _, _ in ToolResult("a box", source: "https://a.test") }

  @Test func clientAndServerToolsShareOneTurn() async throws {
    let store = MemoryStore()
    let agent = accountAgent([look], store: store)
    let first = ScriptedModel([
      [.text("Looking."), .call("look", "{}", id: "s1")],
      [.call("ask_user", #"{"what":"colour"}"#, id: "c1"), .call("look", "{}", id: "s2")],
    ])
    let choice = try await agent.answer(request(), by: first).choice()
    #expect(choice.finishReason == "tool_calls")
    #expect(choice.toolCalls.map(\.name) == ["ask_user"])
    #expect(choice.toolCalls.map(\.arguments) == [#"{"what":"colour"}"#])
    #expect(choice.toolCalls.allSatisfy { $0.id.count <= 40 })

    let second = ScriptedModel([[.text("A red box.")]])
    let answer = try await agent.answer(request(followUpRequest(choice)), by: second).choice()
    #expect(answer.content == "\n\nA red box. ")
    let messages = second.requests[0].messages
    #expect(
      messages.map { $0["role"]?.string } == [
        "system", "user", "assistant", "tool", "assistant", "tool", "tool",
      ])
    // Each call has its result, by its id.
    let calls = messages.flatMap { $0["tool_calls"]?.array ?? [] }.compactMap { $0["id"]?.string }
    let results = messages.compactMap { $0["tool_call_id"]?.string }
    #expect(calls.count == 3)
    #expect(Set(calls) == Set(results))
    // The system prompt still explains the first request's delimiter.
    let delimiter = try #require(
      messages[3].text.split(separator: " ").dropFirst().first?.dropLast())
    #expect(messages[0].text.contains(delimiter))
  }

  @Test func suspendedTurnsArePrivateAndMayExpire() async throws {
    let agent = accountAgent([look], store: MemoryStore())
    let first = ScriptedModel([
      [.call("look", "{}", id: "s1")], [.call("ask_user", "{}", id: "c1")],
    ])
    let choice = try await agent.answer(request(), by: first).choice()
    let model = ScriptedModel([[.text("ok")]])
    _ = try await agent.answer(request(followUpRequest(choice)), of: "eve", by: model)
    #expect(
      model.requests[0].messages.map { $0["role"]?.string } == [
        "system", "user", "assistant", "tool",
      ])
  }

  @Test func clientToolOverridesServerTool() async throws {
    let model = ScriptedModel([[.call("ask_user", "{}", id: "c1")]])
    let server = TestTool("ask_user") { _, _ in ToolResult("never") }
    let choice = try await agent([server]).answer(request(), by: model).choice()
    #expect(choice.toolCalls.map(\.name) == ["ask_user"])
    #expect(model.requests[0]["tools"]?.array?.count == 1)
  }

  @Test func truncatedCallKeepsItsFinishReason() async throws {
    let model = ScriptedModel([[.call("ask_user", #"{"what":"#, id: "c1"), .truncated]])
    let choice = try await agent([]).answer(request(), by: model).choice()
    #expect(choice.toolCalls.map(\.arguments) == [#"{"what":"#])
    #expect(choice.finishReason == "length")
  }

  @Test func limitsTheNumberOfOfferedTools() async throws {
    let tools = ["a", "b", "c"].map { TestTool($0) { _, _ in ToolResult("") } }
    let model = ScriptedModel([[.text("ok")]])
    _ = try await accountAgent(tools) { $0.limits.maximumTools = 3 }.answer(request(), by: model)
    let names = model.requests[0]["tools"]?.array?.map { $0["function"]?["name"]?.string }
    #expect(names == ["a", "b", "ask_user"])
  }
}
