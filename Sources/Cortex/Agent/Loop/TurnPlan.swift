import JSON
import LLMProtocols
import Logging

/// Decides which model calls of an agent response see what.
///
/// A page can make a model send it all that the model sees. So the calls that can reach the web see only the
/// ``WebHistory``. If the request has anything else, a second stage sees everything and writes the answer.
struct TurnPlan: Sendable {
  /// The stage that reads the web before the answer, if there is one.
  private(set) var reading: Stage?
  /// Whether the answer is written by a model that has seen more than a page may learn.
  private(set) var seesPrivateText = true

  private let agent: Agent
  private let request: RoundRequest
  /// The client's messages, with the turns that wait for its tools.
  private let conversation: Conversation
  /// The server's tools that the client does not override.
  private let serverTools: ToolRegistry
  /// Nil for an agent that cannot reach the web.
  private var history: WebHistory?

  /// - Parameters:
  ///   - owner: The caller's identity.
  ///   - delimiter: The random code that marks this turn's untrusted text.
  init(
    _ request: ChatCompletionRequest, userMessages: UserMessages, owner: String, agent: Agent,
    delimiter: String
  ) async {
    self.agent = agent
    self.request = RoundRequest(request)
    serverTools = agent.tools.without(self.request.clientToolNames)
    var conversation = await SuspendedTurn.restore(
      request.messages.elements.map { AgentMessage($0) }, of: owner, from: agent.store)
    conversation.note(delimiter: delimiter)
    self.conversation = conversation
    guard agent.egress.reachesWeb else { return }

    var history = WebHistory(userMessages, of: owner, store: agent.store)
    defer { self.history = history }
    let hasInstructions = !(conversation.instructions + [agent.instructions]).allSatisfy(\.isEmpty)
    seesPrivateText = userMessages.hasOtherMessages || hasInstructions || self.request.hasOtherText
    // A model that must call one of the client's tools may not have read a page.
    guard seesPrivateText, !self.request.requiresClientTool else { return }
    await history.restore(includesLast: !userMessages.isLast)
    guard userMessages.isLast, !self.request.forbidsTools, !serverTools.all.isEmpty else { return }
    var visible = history.conversation
    visible.note(delimiter: delimiter)
    reading = Stage(
      .reading, conversation: visible, request: self.request.forReading, tools: serverTools,
      instructions: "")
  }

  /// The text to which a front end appends the response, after its own tools have run or to continue an answer.
  var shownText: String {
    conversation.messages.reversed().prefix { $0.role != "user" || $0.isHidden }.reversed()
      .filter { $0.role == "assistant" }.map(\.text).joined(separator: "\n\n")
  }

  /// Returns the stage that writes the answer.
  ///
  /// - Parameter reading: The first stage as it has ended, if there was one.
  func answer(after reading: Stage?) -> Stage {
    guard let history, seesPrivateText else {
      return Stage(
        .everything, conversation: conversation, request: request, tools: offeredTools(),
        instructions: agent.instructions)
    }
    var rounds = history.rounds
    if let reading { rounds.messages += reading.conversation.turn }
    var conversation = conversation
    conversation.insertAfterQuestion(rounds)
    // A page could make the model pass private text to a tool of the client.
    let seesWeb =
      !rounds.messages.isEmpty
      || conversation.messages.contains { $0.isHidden && $0.role == "tool" }
    return Stage(
      .answering, conversation: conversation,
      request: request.forAnswering(withClientTools: !seesWeb), tools: ToolRegistry([]),
      instructions: agent.instructions)
  }

  /// Stores the rounds of a stage for the user's next message, if that stage could reach the web.
  func remember(_ stage: Stage) async {
    guard stage.purpose != .answering else { return }
    await history?.save(turnOf: stage.conversation, for: agent.limits.suspendedTurnTTL)
  }

  private func offeredTools() -> ToolRegistry {
    let tools = serverTools.first(agent.limits.maximumTools - request.clientToolNames.count)
    if let name = serverTools.names.dropFirst(tools.names.count).first {
      agent.logger.notice(
        "Some tools are not offered: the limit is \(agent.limits.maximumTools)",
        metadata: ["first_left_out": "\(name)"])
    }
    return tools
  }
}
