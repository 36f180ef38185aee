import JSON

/// A whole answer of a chat completions API as an answer of the Messages API.
package struct MessagesResponse: Sendable {
  /// What the request says about its answer.
  package struct Expectations: Sendable {
    /// The id of the message.
    package var id: String
    /// The model as the client knows it.
    package var model: String
    package var showsThinking: Bool
    package var stopSequences: [String]
    /// For providers that do not count.
    package var estimatedPromptTokens: Int
    /// For calls of tools whose names had to be shortened.
    package var toolNames: ToolNames

    package init(
      id: String, model: String, showsThinking: Bool = false, stopSequences: [String] = [],
      estimatedPromptTokens: Int = 0, toolNames: ToolNames = ToolNames()
    ) {
      self.id = id
      self.model = model
      self.showsThinking = showsThinking
      self.stopSequences = stopSequences
      self.estimatedPromptTokens = estimatedPromptTokens
      self.toolNames = toolNames
    }
  }

  /// The body for the client.
  package let encoded: [UInt8]

  /// - Throws: status 502 if the completion has no answer.
  package init(
    _ completion: ChatCompletion, for expectations: Expectations
  ) throws(APIError) {
    guard let choice = completion.choices.first(where: { $0.index == 0 }),
      let message = choice.message
    else { throw .badGateway("The provider's answer has no message.") }
    var content = MessageContent(for: expectations)
    content.add(message)
    let stopReason = StopReason(
      choice.finishReason, choice: choice.node, hasTools: content.hasTools,
      hasRefusal: content.hasRefusal, stopSequences: expectations.stopSequences)
    let usage =
      completion.usage
      ?? TokenUsage(
        input: expectations.estimatedPromptTokens,
        output: TokenEstimate.tokens(utf8Bytes: message.rawBytes.count))
    var writer = JSONWriter(reserving: message.rawBytes.count + 512)
    writer.object { object in
      object.field("id", expectations.id)
      object.field("type", "message")
      object.field("role", "assistant")
      object.field("model", expectations.model)
      object.array("content") { list in
        for block in content.blocks { list.raw(block) }
      }
      stopReason.write(to: &object)
      usage.writeMessagesUsage(to: &object)
    }
    encoded = writer.bytes
  }
}
