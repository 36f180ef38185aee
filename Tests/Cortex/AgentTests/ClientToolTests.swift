import Agent
import JSON
import LLMProtocols
import Testing

/// Tools of the client beside those of the server.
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

  /// As a client puts the answer into its next request, with the results of its tools.
  private func comesBack(_ choice: AccumulatedChoice) throws -> [JSONValue] {
    var writer = JSONWriter()
    choice.writeMessage(to: &writer)
    return [try JSONValue(parsing: writer.bytes)]
      + choice.toolCalls.map {
        ["role": "tool", "tool_call_id": .string($0.id), "content": .string("red")]
      }
  }

  private let look = TestTool("look") { _, _ in ToolResult("a box", source: "https://a.test") }

  @Test func bothRunInOneTurnAndNothingIsForgotten() async throws {
    let store = MemoryStore()
    let agent = agent([look], store: store)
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
    let answer = try await agent.answer(request(comesBack(choice)), by: second).choice()
    #expect(answer.content == "A red box. ")
    let messages = second.asked[0].messages
    #expect(
      messages.map { $0["role"]?.string } == [
        "system", "user", "assistant", "tool", "assistant", "tool", "tool",
      ])
    // Each call has its result, by its id.
    let calls = messages.flatMap { $0["tool_calls"]?.array ?? [] }.compactMap { $0["id"]?.string }
    let results = messages.compactMap { $0["tool_call_id"]?.string }
    #expect(calls.count == 3)
    #expect(Set(calls) == Set(results))
    // The code of the first request is still explained.
    let delimiter = try #require(
      messages[3].text.split(separator: " ").dropFirst().first?.dropLast())
    #expect(messages[0].text.contains(delimiter))
  }

  @Test func whatIsKeptIsForNobodyElseAndMayBeGone() async throws {
    let agent = agent([look], store: MemoryStore())
    let first = ScriptedModel([
      [.call("look", "{}", id: "s1")], [.call("ask_user", "{}", id: "c1")],
    ])
    let choice = try await agent.answer(request(), by: first).choice()
    let model = ScriptedModel([[.text("ok")]])
    _ = try await agent.answer(request(comesBack(choice)), of: "eve", by: model)
    #expect(
      model.asked[0].messages.map { $0["role"]?.string } == ["system", "user", "assistant", "tool"])
  }

  /// Nothing was hidden: the provider's ids are as good.
  @Test func callsOfTheClientAloneAreHandedOver() async throws {
    let store = MemoryStore()
    let model = ScriptedModel([[.call("ask_user", "{}", id: "c1")]])
    let choice = try await agent([look], store: store).answer(request(), by: model).choice()
    #expect(choice.toolCalls.map(\.id) == ["c1"])
    #expect(await store.values.isEmpty)
  }

  @Test func aToolOfTheClientsCountsBeforeOneOfTheServers() async throws {
    let model = ScriptedModel([[.call("ask_user", "{}", id: "c1")]])
    let server = TestTool("ask_user") { _, _ in ToolResult("never") }
    let choice = try await agent([server]).answer(request(), by: model).choice()
    #expect(choice.toolCalls.map(\.name) == ["ask_user"])
    #expect(model.asked[0]["tools"]?.array?.count == 1)
  }

  @Test func aCallThatWasCutOffIsNotHandedOverAsWhole() async throws {
    let model = ScriptedModel([[.call("ask_user", #"{"what":"#, id: "c1"), .cutOff]])
    let choice = try await agent([]).answer(request(), by: model).choice()
    #expect(choice.toolCalls.map(\.arguments) == [#"{"what":"#])
    #expect(choice.finishReason == "length")
  }

  @Test func noMoreToolsAreOfferedThanAModelTakes() async throws {
    let tools = ["a", "b", "c"].map { TestTool($0) { _, _ in ToolResult("") } }
    let model = ScriptedModel([[.text("ok")]])
    _ = try await agent(tools) { $0.limits.tools = 3 }.answer(request(), by: model)
    let names = model.asked[0]["tools"]?.array?.map { $0["function"]?["name"]?.string }
    #expect(names == ["a", "b", "ask_user"])
  }
}
