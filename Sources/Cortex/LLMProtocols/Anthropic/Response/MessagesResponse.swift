import JSON

/// A non-streaming chat completion, translated to a Messages API response.
package struct MessagesResponse: Sendable {
  /// The properties of a request that determine how its response is translated.
  package struct Context: Sendable {
    package var id: String
    /// The model name that the client used.
    package var model: String
    package var showsThinking: Bool
    package var stopSequences: [String]
    /// The estimated prompt size, for providers that do not report usage.
    package var estimatedPromptTokens: Int
    /// Restores the tool names that were shortened for the provider.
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

  /// The response body.
  package let encoded: [UInt8]

  /// Throws status 502 if the completion has no message.
  package init(
    _ completion: ChatCompletion, for context: Context
  ) throws(APIError) {
    guard let choice = completion.choices.first(where: { $0.index == 0 }),
      let message = choice.message
    else { throw .badGateway("The provider's response has no message.") }
    var content = MessageContent(for: context)
    content.add(message)
    let stopReason = MessagesStopReason(
      choice.finishReason, choice: choice.node, hasTools: content.hasTools,
      hasRefusal: content.hasRefusal, stopSequences: context.stopSequences)
    let usage =
      completion.usage
      ?? TokenUsage(
        input: context.estimatedPromptTokens,
        output: TokenEstimate.tokens(utf8Bytes: message.rawBytes.count))
    var writer = JSONWriter(reserving: message.rawBytes.count + 512)
    writer.object { object in
      object.field("id", context.id)
      object.field("type", "message")
      object.field("role", "assistant")
      object.field("model", context.model)
      object.array("content") { list in
        for block in content.blocks { list.raw(block) }
      }
      stopReason.write(to: &object)
      usage.writeMessagesUsage(to: &object)
    }
    encoded = writer.bytes
  }
}
