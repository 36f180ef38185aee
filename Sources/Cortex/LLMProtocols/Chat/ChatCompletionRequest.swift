package import JSON

/// A request to `/v1/chat/completions`
/// (https://platform.openai.com/docs/api-reference/chat/create).
///
/// Only the fields that the gateway needs are parsed. All others are forwarded unchanged.
package struct ChatCompletionRequest: Sendable {
  package let root: JSONNode
  /// Nil selects the server's default model.
  package let model: String?
  package let isStreaming: Bool
  /// `stream_options.include_usage`.
  package let includesUsage: Bool
  /// `n`.
  package let choiceCount: Int
  package let messages: JSONNode
  package let tools: JSONNode?

  /// Throws status 413 if the body is too large, and otherwise 400 with the field in `param`.
  package init(
    parsing bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    model = try body.model()
    isStreaming = try body.bool("stream") ?? false
    if let options = try body.object("stream_options") {
      includesUsage = try body.bool("include_usage", in: options) ?? false
    } else {
      includesUsage = false
    }
    choiceCount = try body.integer("n", in: 1...limits.choices) ?? 1
    _ = try body.string("reasoning_effort")
    _ = try body.string("service_tier")
    for name in ["max_completion_tokens", "max_tokens"] {
      _ = try body.integer(name, in: 0...Int.max)
    }
    guard let messages = try body.array("messages", atMost: limits.messages) else {
      throw .invalidRequest("messages is required.", param: "messages")
    }
    self.messages = messages
    tools = try body.array("tools", atMost: limits.tools)
  }

  /// The estimated prompt size, for providers that do not report usage.
  package var estimatedPromptTokens: Int {
    TokenEstimate.prompt(messages: messages, tools: tools)
  }
}
