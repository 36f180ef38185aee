import Agent
import JSON
import LLMProtocols
import Testing

/// What the model calls of the web agent see, if the request has more than the user's messages.
struct WebStageTests {
  private let look = TestTool("look") { arguments, _ in
    ToolResult("page \(arguments["at"]?.string ?? "")", source: "https://a.test")
  }
  private let clientTools: JSONValue = [["type": "function", "function": ["name": "note"]]]
  private let system: JSONValue = ["role": "system", "content": "SECRET"]
  private let done = [ScriptedModel.Line.text("Done.")]

  private func user(_ text: String) -> JSONValue { ["role": "user", "content": .string(text)] }

  private func request(_ messages: [JSONValue], _ fields: JSONValue = [:]) -> JSONValue {
    var request = fields
    request["model"] = "m"
    request["messages"] = .array(messages)
    return request
  }

  private func looks(at page: String) -> [ScriptedModel.Line] {
    [.call("look", #"{"at":"\#(page)"}"#, id: page)]
  }

  private func toolNames(_ request: JSONValue) -> [String] {
    (request["tools"]?.array ?? []).compactMap { $0["function"]?["name"]?.string }
  }

  private func contains(_ request: JSONValue, _ text: String) -> Bool {
    JSONText.object(request).contains(text)
  }

  @Test func onlyTheAnswerSeesTheSystemMessageAndOnlyItsTextArrives() async throws {
    let model = ScriptedModel([[.text("![a](//x/")] + looks(at: "a"), done, [.text("Nine.")]])
    let output = try await agent([look]).answer(request([system, user("When?")]), by: model)
    #expect(try output.choice().content == "Nine. ")
    #expect(model.requests.map { contains($0, "SECRET") } == [false, false, true])
    #expect(model.requests.map(toolNames) == [["look"], ["look"], []])
    #expect(contains(model.requests[2], "page a"))
  }

  @Test func theOperatorsInstructionsAreHiddenToo() async throws {
    let model = ScriptedModel([done, [.text("Hi.")]])
    _ = try await agent([look]) { $0.instructions = "SECRET" }.answer(question, by: model)
    #expect(model.requests.map { contains($0, "SECRET") } == [false, true])
  }

  @Test(
    arguments: [
      ["documents": [["text": "SECRET"]]], ["prediction": ["content": "SECRET"]],
      ["response_format": ["type": "json_schema", "json_schema": ["name": "SECRET"]]],
      ["tools": [["type": "function", "function": ["name": "a", "description": "SECRET"]]]],
    ] as [JSONValue])
  func fieldsThatAModelMayReadAreHidden(fields: JSONValue) async throws {
    let model = ScriptedModel([done, [.text("{}")]])
    _ = try await agent([look]).answer(request([user("Hi.")], fields), by: model)
    #expect(model.requests.map { contains($0, "SECRET") } == [false, true])
  }

  @Test func aRequestThatHidesNothingHasNoFurtherCallAndIsUnchanged() async throws {
    let fields: JSONValue = [
      "temperature": 1, "user": "ann", "tools": [], "response_format": ["type": "text"],
    ]
    let model = ScriptedModel([looks(at: "a"), [.text("![a](b)")]])
    let empty: JSONValue = ["role": "system", "content": ""]
    let output = try await agent([look]).answer(request([empty, user("Hi.")], fields), by: model)
    #expect(try output.choice().content == "![a](b) ")
    #expect(model.requests.count == 2)
  }

  @Test func theAnswerCannotUseTheProvidersSearch() async throws {
    let model = ScriptedModel([done, [.text("Hi.")]])
    let fields: JSONValue = ["web_search_options": [:], "inference_geo": "eu"]
    _ = try await agent([look]).answer(request([system, user("Hi.")], fields), by: model)
    #expect(model.requests.map { $0["web_search_options"] } == [nil, nil])
    #expect(model.requests.map { $0["inference_geo"] } == ["eu", "eu"])
  }

  @Test func aWebToolThatTheAnswerCallsDoesNotRun() async throws {
    let tool = TestTool("look") { _, _ in
      Issue.record("the tool has run")
      return ToolResult("")
    }
    let model = ScriptedModel([done, looks(at: "SECRET"), [.text("No.")]])
    let output = try await agent([tool])
      .answer(request([system, user("Hi.")], ["tools": clientTools]), by: model)
    #expect(try output.choice().content?.hasSuffix("No. ") == true)
  }

  @Test(arguments: [false, true])
  func theAnswerHasTheClientsToolsOnlyWithoutResults(readsWeb: Bool) async throws {
    let reading = readsWeb ? [looks(at: "a"), done] : [done]
    let model = ScriptedModel(reading + [[.call("note", "{}", id: "n")]])
    let output = try await agent([look])
      .answer(request([user("Hi.")], ["tools": clientTools]), by: model)
    #expect(model.requests.last.map(toolNames) == (readsWeb ? [] : ["note"]))
    #expect(try output.choice().toolCalls.map(\.name) == (readsWeb ? [] : ["note"]))
  }

  @Test(
    arguments: [
      "none", "required", ["type": "function", "function": ["name": "note"]],
    ] as [JSONValue])
  func aChoiceThatRulesOutTheWebNeedsOneCall(choice: JSONValue) async throws {
    let model = ScriptedModel([[.text("Hi.")]])
    let fields: JSONValue = ["tools": clientTools, "tool_choice": choice]
    _ = try await agent([look]).answer(request([user("Hi.")], fields), by: model)
    #expect(model.requests.map(toolNames) == [["note"]])
    #expect(model.requests[0]["tool_choice"] == choice)
  }

  @Test func theResultsOfTheClientsToolsLeadToNoCallWithTheWeb() async throws {
    let call: JSONValue = ["id": "n", "function": ["name": "note", "arguments": "{}"]]
    let messages: [JSONValue] = [
      user("Hi."), ["role": "assistant", "tool_calls": [call]],
      ["role": "tool", "tool_call_id": "n", "content": "SECRET"],
    ]
    let model = ScriptedModel([[.text("Noted.")]])
    _ = try await agent([look]).answer(request(messages, ["tools": clientTools]), by: model)
    #expect(model.requests.map(toolNames) == [["note"]])
  }

  @Test func aFollowUpSeesEarlierRoundsOfItsOwnerButNoAnswer() async throws {
    let agent = agent([look], store: MemoryStore())
    _ = try await agent.answer(
      request([user("One?")]), by: ScriptedModel([looks(at: "a"), [.text("SECRET")]]))
    let followUp = request([
      user("One?"), ["role": "assistant", "content": "SECRET"], user("Two?"),
    ])
    for (owner, roles) in [
      ("ann", "system user assistant tool assistant user"), ("eve", "system user assistant user"),
    ] {
      let model = ScriptedModel([done, [.text("Two.")]])
      _ = try await agent.answer(followUp, of: owner, by: model)
      #expect(
        model.requests[0].messages.compactMap { $0["role"]?.string }.joined(separator: " ") == roles
      )
      #expect(model.requests.map { contains($0, "SECRET") } == [false, true])
      #expect(model.requests.allSatisfy { contains($0, "page a") == (owner == "ann") })
    }
  }

  @Test func aSummaryForTheWebHasNothingHidden() async throws {
    let filler = String(repeating: "word ", count: 800)
    let history = (0..<4).flatMap { _ -> [JSONValue] in
      [user(filler), ["role": "assistant", "content": "SECRET"]]
    }
    let model = ScriptedModel([[.text("Words.")], done, [.text("SECRET")], [.text("Hi.")]])
    _ = try await agent([look]) { $0.limits.contextTokens = 2000 }
      .answer(request(history + [user("Hi.")]), by: model)
    #expect(model.requests.map(toolNames) == [[], ["look"], [], []])
    #expect(model.requests.map { contains($0, "SECRET") } == [false, false, true, true])
  }

  @Test func theAnswerCountsAgainstTheLimitOfRounds() async throws {
    let model = ScriptedModel([looks(at: "a"), looks(at: "b"), [.text("Enough.")]])
    let output = try await agent([look]) { $0.limits.maximumRounds = 3 }
      .answer(request([system, user("Hi.")]), by: model)
    #expect(try output.choice().content == "Enough. ")
    #expect(model.requests.map(toolNames) == [["look"], ["look"], []])
  }
}
