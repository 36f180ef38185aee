import Agent
import JSON
import LLMProtocols
import Testing

/// Images from tools. Only user messages can hold them, and not every model accepts them.
struct ImageTests {
  private let shoot = TestTool("shoot") { _, _ in
    ToolResult(
      "It follows.",
      images: [.init(mediaType: "image/png", bytes: Array(repeating: 7, count: 3000))])
  }

  /// A request that offers a client tool.
  private func request(_ more: [JSONValue] = []) -> JSONValue {
    var request = question
    request["tools"] = [
      ["type": "function", "function": ["name": "ask_user", "parameters": ["type": "object"]]]
    ]
    request["messages"] = .array(question.messages + more)
    return request
  }

  /// The model's input after the client returns its tool's result.
  private func secondHalf(_ store: MemoryStore) async throws -> [JSONValue] {
    let agent = accountAgent([shoot], store: store)
    let first = ScriptedModel([
      [.call("shoot", "{}", id: "s1"), .call("ask_user", "{}", id: "c1")]
    ])
    let choice = try await agent.answer(request(), by: first).choice()
    var writer = JSONWriter()
    choice.writeMessage(to: &writer)
    let second = ScriptedModel([[.text("ok")]])
    _ = try await agent.answer(
      request([
        try JSONValue(parsing: writer.bytes),
        [
          "role": "tool", "tool_call_id": .string(choice.toolCalls[0].id),
          "content": "red",
        ],
      ]), by: second)
    return second.requests[0].messages
  }

  @Test func imagesFollowTheClientsResults() async throws {
    let messages = try await secondHalf(MemoryStore())
    #expect(
      messages.map { $0["role"]?.string } == [
        "system", "user", "assistant", "tool", "tool", "user",
      ])
    #expect(messages.last?["content"]?.array?.count == 2)
  }

  @Test func oversizedTurnIsStoredWithoutImages() async throws {
    let messages = try await secondHalf(MemoryStore(maximumValueBytes: 2000))
    #expect(messages.count == 6)
    #expect(messages.last?.text == "(An image was removed here.)")
  }

  @Test(arguments: [400, 413, 500])
  func retriesWithoutRejectedImages(status: Int) async throws {
    let refusal = APIError(status: status, ErrorObject("no pictures, please", type: "error"))
    let model = ScriptedModel([[.call("shoot", "{}", id: "1")], [.fails(refusal)], [.text("ok")]])
    #expect(try await agent([shoot]).answer(question, by: model).choice().content == "ok ")
    #expect(model.requests[2].messages.last?.text == "(The model does not accept this image.)")
    // Without an image, there is nothing to drop.
    await #expect(throws: refusal) {
      _ = try await agent([]).answer(
        question, by: ScriptedModel([[.fails(refusal)], [.text("ok")]]))
    }
  }
}
