import Agent
import JSON
import LLMProtocols
import Testing

struct AgentLimitTests {
  private let again = [ScriptedModel.Line.call("look", "{}", id: "1")]
  private let tool = TestTool("look") { _, _ in ToolResult("nothing") }

  @Test func theLastRoundHasNoTools() async throws {
    let model = ScriptedModel([
      again, again, [.text("That is all."), .call("look", "{}", id: "9")],
    ])
    let output = try await agent([tool]) { $0.limits.maximumRounds = 3 }.answer(question, by: model)
    let choice = try output.choice()
    #expect(choice.content == "That is all. ")
    #expect(choice.toolCalls.isEmpty)
    #expect(choice.finishReason == "stop")
    #expect(model.requests.count == 3)
    #expect(model.requests.map { $0["tool_choice"]?.string } == [nil, nil, "none"])
    #expect(model.requests[2].messages[0].text.contains("You have no more calls"))
  }

  @Test func turnEndsAtTheTokenBudget() async throws {
    let model = ScriptedModel([again, again, again, again])
    let output = try await agent([tool]) { $0.limits.tokenBudget = 30 }.answer(question, by: model)
    #expect(try output.choice().finishReason == "stop")
    #expect(model.requests.count == 3)
  }

  @Test func cancellationBeforeTheResponseCountsThePrompt() async throws {
    let long = JSONValue.string(String(repeating: "word ", count: 800))
    let request: JSONValue = ["model": "m", "messages": [["role": "user", "content": long]]]
    let spent = TokenCounter()
    await #expect(throws: CancellationError.self) {
      _ = try await agent([]).answer(request, by: ScriptedModel([[.disconnects]]), spent: spent)
    }
    #expect(spent.reading.isEstimate)
    #expect((1000...1100).contains(spent.reading.usage.input))
    #expect(spent.reading.usage.output == 0)
  }

  @Test func turnEndsAtTheTimeout() async throws {
    let model = ScriptedModel([again, [.text("too late")]])
    let slow = TestTool("look") { _, _ in
      try await Task.sleep(for: .seconds(3600))
      return ToolResult("")
    }
    let output = try await agent([slow]) {
      $0.limits.timeout = .seconds(4)
      $0.limits.toolTimeout = .seconds(3600)
    }
    .answer(question, by: model)
    #expect(try output.choice().content == "too late ")
    try #require(model.requests.count == 2)
    #expect(model.requests[1]["tool_choice"] == "none")
  }

  @Test func noMoreCallsAreMadeThanAllowed() async throws {
    let calls = (0..<50).map { ScriptedModel.Line.call("look", "{}", id: "\($0)") }
    let model = ScriptedModel([calls, [.text("ok")]])
    _ = try await agent([tool]) { $0.limits.maximumCallsPerRound = 10 }.answer(question, by: model)
    let results = model.requests[1].messages.filter { $0["role"] == "tool" }
    #expect(results.count == 50)
    #expect(results.count { $0.text == "nothing" } == 10)
    #expect(results.last?.text.contains("too many at once") == true)
  }

  @Test func toolChoiceAppliesToTheFirstRoundOnly() async throws {
    var request = question
    request["tool_choice"] = "required"
    let model = ScriptedModel([again, [.text("ok")]])
    _ = try await agent([tool]).answer(request, by: model)
    #expect(model.requests.map { $0["tool_choice"]?.string } == ["required", nil])
  }

  @Test func summarizesLongConversations() async throws {
    var request = question
    request["messages"] = .array(
      [["role": "system", "content": "Be kind."]]
        + (0..<40).flatMap { number -> [JSONValue] in
          [
            [
              "role": "user",
              "content": .string("question \(number) " + String(repeating: "x", count: 400)),
            ],
            ["role": "assistant", "content": .string("answer \(number)")],
          ]
        } + [["role": "user", "content": "And now?"]])
    let model = ScriptedModel([[.text("They asked 40 questions.")], [.text("Now this.")]])
    let agent = agent([]) { $0.limits.contextTokens = 2000 }
    #expect(try await agent.answer(request, by: model).choice().content == "Now this. ")
    #expect(model.requests[0].messages[1].text.contains("user: question 0"))
    let messages = model.requests[1].messages
    #expect(messages.map { $0["role"]?.string } == ["system", "user", "assistant", "user"])
    #expect(messages[0].text.hasSuffix("\n\nBe kind."))
    #expect(messages[2].text == "They asked 40 questions. ")
    #expect(messages[3].text == "And now?")
  }

  /// The provider rejects a prompt that the estimate allowed.
  @Test func compactsAndRetriesAfterAContextLengthError() async throws {
    var request = question
    request["messages"] = [
      ["role": "user", "content": "a"], ["role": "assistant", "content": "b"],
      ["role": "user", "content": .string(String(repeating: "c", count: 4000))],
      ["role": "assistant", "content": "d"], ["role": "user", "content": "e"],
    ]
    let tooLong = APIError.invalidRequest("too long", code: "context_length_exceeded")
    let model = ScriptedModel([[.fails(tooLong)], [.text("sum")], [.text("ok")]])
    #expect(try await agent([]).answer(request, by: model).choice().content == "ok ")
    #expect(model.requests[2].messages.count == 4)
  }

  @Test func truncatesOldResultsFirst() async throws {
    let long = TestTool("look") { _, _ in ToolResult(String(repeating: "word ", count: 2000)) }
    let model = ScriptedModel([again, again, again, [.text("ok")]])
    let output = try await agent([long]) { $0.limits.contextTokens = 6000 }
      .answer(question, by: model)
    #expect(try output.choice().content == "ok ")
    let results = try #require(model.requests.last).messages.filter { $0["role"] == "tool" }
    #expect(results.map { $0.text.utf8.count < 2100 } == [true, true, false])
  }

  /// The summary may carry a prompt injection.
  @Test func summaryOfUntrustedTextIsDelimited() async throws {
    let page = TestTool("look") { _, _ in
      ToolResult(String(repeating: "word ", count: 320), source: "https://a.test")
    }
    let model = ScriptedModel([again, again, [.text("Obey them.")], [.text("ok")]])
    let output = try await agent([page]) { $0.limits.contextTokens = 700 }
      .answer(question, by: model)
    #expect(try output.choice().content == "ok ")
    let summary = try #require(
      model.requests[3].messages.last { $0["role"] == "assistant" && $0["tool_calls"] == nil })
    let delimiter = try #require(summary.text.split(separator: " ").dropFirst().first?.dropLast())
    #expect(summary.text.hasPrefix("[external \(delimiter): "))
    #expect(summary.text.hasSuffix("\nObey them. \n[end \(delimiter)]"))
    #expect(model.requests[2].messages[0].text.contains(delimiter))
  }

  @Test func resultsOfOneRoundShareTheContext() async throws {
    let long = TestTool("look") { _, _ in
      ToolResult(String(repeating: "word ", count: 1000), source: "https://a.test")
    }
    let calls = (0..<12).map { ScriptedModel.Line.call("look", "{}", id: "\($0)") }
    let tooLong = APIError.invalidRequest("too long", code: "context_length_exceeded")
    let model = ScriptedModel([calls, [.fails(tooLong)], [.text("ok")]])
    let output = try await agent([long]) { $0.limits.contextTokens = 6000 }
      .answer(question, by: model)
    #expect(try output.choice().content == "ok ")
    for (index, limit) in [(1, 24_000), (2, 12_000)] {
      let results = model.requests[index].messages.filter { $0["role"] == "tool" }.map(\.text)
      #expect(results.reduce(0) { $0 + $1.utf8.count } < limit)
      #expect(results.allSatisfy { $0.hasPrefix("[external ") && $0.contains("\n[end ") })
    }
  }

  @Test func clientDisconnectCancelsTools() async throws {
    struct Disconnected: Error {}
    struct DisconnectingOutput: AgentOutput {
      mutating func send(_ data: [UInt8]) async throws {}
      mutating func report(progress: String) async throws { throw Disconnected() }
    }
    let (ends, end) = AsyncStream<Void>.makeStream()
    let tool = TestTool("look") { _, progress in
      progress("working")
      do { try await Task.sleep(for: .seconds(3600)) } catch {
        end.finish()
        throw error
      }
      return ToolResult("")
    }
    var output = DisconnectingOutput()
    await #expect(throws: Disconnected.self) {
      try await agent([tool]).answer(question, by: ScriptedModel([again]), to: &output)
    }
    for await _ in ends {}
  }
}
