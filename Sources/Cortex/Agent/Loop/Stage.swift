import JSON
import LLMProtocols

/// A sequence of model calls (rounds) within one agent response, with what they see and may call.
struct Stage: Sendable {
  enum Purpose: Sendable {
    /// Calls tools and writes the answer.
    case everything
    /// Reads the web for a later stage. The client gets none of its text.
    case reading
    /// Writes the answer after the web has been read, and cannot reach it.
    case answering
  }

  let purpose: Purpose
  var conversation: Conversation
  /// The tools that the server runs.
  let tools: ToolRegistry
  /// The names of the tools that the client runs.
  let clientTools: Set<String>
  private let request: RoundRequest
  /// The operator's instructions.
  private let instructions: String

  /// - Parameter tools: The server's tools, which must not share names with the client's.
  init(
    _ purpose: Purpose, conversation: Conversation, request: RoundRequest, tools: ToolRegistry,
    instructions: String
  ) {
    self.purpose = purpose
    self.conversation = conversation
    self.request = request
    self.tools = tools
    self.instructions = instructions
    clientTools = request.clientToolNames
  }

  /// False if the model has no tools, and is only asked for the answer.
  var acceptsCalls: Bool { purpose != .answering || !clientTools.isEmpty }

  /// Returns the body of the next model call.
  func body(date: String, isFirst: Bool, canCall: Bool) throws(APIError) -> [UInt8] {
    let system = SystemPrompt(purpose: purpose, custom: instructions, tools: tools.definitions)
      .message(for: conversation, date: date, canCall: canCall)
    return try request.body(
      [system] + conversation.messages, serverTools: tools.definitions, isFirst: isFirst,
      canCall: canCall)
  }
}
