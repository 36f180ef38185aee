package import JSON

/// A request to `/v1/chat/completions`: the bytes as they were sent, and a view of the few fields
/// that decide something on the way.
///
/// Everything else, known or not, is the provider's to judge and goes on untouched.
///
/// Reference: https://platform.openai.com/docs/api-reference/chat/create
package struct ChatCompletionRequest: Sendable {
  /// The body as an object.
  package let root: JSONNode
  /// The bytes as they were sent.
  package let bytes: [UInt8]
  /// Nil if the request leaves the choice to the server.
  package let model: String?
  package let isStreaming: Bool
  /// Whether the client wants the chunk with the usage (`stream_options.include_usage`).
  package let includesUsage: Bool
  /// How many answers to generate (`n`).
  package let choiceCount: Int
  /// `service_tier`, such as `flex`.
  package let serviceTier: String?
  package let reasoningEffort: String?
  /// `max_completion_tokens`, or `max_tokens` of older clients.
  package let maximumOutputTokens: Int?
  /// The array of messages.
  package let messages: JSONNode
  /// The array of tools, if there is one.
  package let tools: JSONNode?

  /// - Throws: status 413 for too many bytes, else 400 with the field in `param`.
  package init(
    parsing bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    self.bytes = bytes
    model = try body.model()
    isStreaming = try body.bool("stream") ?? false
    if let options = try body.object("stream_options") {
      includesUsage = try body.bool("include_usage", in: options) ?? false
    } else {
      includesUsage = false
    }
    choiceCount = try body.integer("n", in: 1...limits.choices) ?? 1
    serviceTier = try body.string("service_tier")
    reasoningEffort = try body.string("reasoning_effort")
    let newerMaximum = try body.integer("max_completion_tokens", in: 0...Int.max)
    let olderMaximum = try body.integer("max_tokens", in: 0...Int.max)
    maximumOutputTokens = newerMaximum ?? olderMaximum
    guard let messages = try body.array("messages", atMost: limits.messages) else {
      throw .invalidRequest("messages is required.", param: "messages")
    }
    self.messages = messages
    tools = try body.array("tools", atMost: limits.tools)
  }

  /// What the prompt probably costs, for providers that do not count.
  package var estimatedPromptTokens: Int {
    TokenEstimate.prompt(messages: messages, tools: tools)
  }
}
