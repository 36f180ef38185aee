import Agent
import JSON
import LLMProtocols
import Logging

/// A tool with scripted behavior.
struct TestTool: AgentTool {
  let definition: ToolDefinition
  let body: @Sendable (JSONValue, @Sendable (String) -> Void) async throws -> ToolResult

  init(
    _ name: String, isCacheable: Bool = false, isSequential: Bool = false,
    _ body: @escaping @Sendable (JSONValue, @Sendable (String) -> Void) async throws -> ToolResult
  ) {
    definition = ToolDefinition(
      name: name, description: "does \(name)", parameters: ["type": "object"],
      isCacheable: isCacheable, isSequential: isSequential)
    self.body = body
  }

  func target(of arguments: JSONValue) -> ToolTarget? { nil }

  func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    try await body(arguments, progress)
  }
}

func agent(
  _ tools: [any AgentTool], store: (any AgentStore)? = nil,
  _ change: (inout Agent) -> Void = { _ in }
) -> Agent {
  var agent = Agent(
    tools: ToolRegistry(tools), store: store,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
  change(&agent)
  return agent
}

/// An agent that cannot reach the web, so that every round sees everything.
func accountAgent(
  _ tools: [any AgentTool], store: (any AgentStore)? = nil,
  _ change: (inout Agent) -> Void = { _ in }
) -> Agent {
  agent(tools, store: store) { agent in
    agent.egress.hasAccounts = true
    agent.egress.allowsOtherHosts = false
    change(&agent)
  }
}

extension Agent {
  /// Runs the agent and returns the client's output.
  func answer(
    _ body: JSONValue, of owner: String = "ann", by model: ScriptedModel,
    spent: TokenCounter = TokenCounter()
  ) async throws -> RecordingOutput {
    var output = RecordingOutput()
    try await answer(body, of: owner, by: model, to: &output, spent: spent)
    return output
  }

  func answer(
    _ body: JSONValue, of owner: String = "ann", by model: ScriptedModel,
    to output: inout some AgentOutput, spent: TokenCounter = TokenCounter()
  ) async throws {
    try await respond(
      ChatCompletionRequest(parsing: body.encoded),
      userMessages: UserMessages(
        GenerationRequest(parsing: body.encoded, as: .chat), limits: RequestLimits()),
      for: owner, using: model, named: "m", to: &output, spent: spent)
  }
}

/// A request with one question.
let question: JSONValue = [
  "model": "m", "stream": true, "messages": [["role": "user", "content": "What is it?"]],
]

extension JSONValue {
  /// The messages of a request.
  var messages: [JSONValue] { self["messages"]?.array ?? [] }
  /// The text of a message.
  var text: String { self["content"]?.string ?? "" }
}
