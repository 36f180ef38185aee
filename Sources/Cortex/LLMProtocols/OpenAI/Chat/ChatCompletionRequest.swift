package import JSON

/// A request to `/v1/chat/completions`
/// (https://platform.openai.com/docs/api-reference/chat/create).
///
/// Only the fields that the gateway needs are parsed. All others are forwarded unchanged.
package struct ChatCompletionRequest: Sendable {
  package let root: JSONNode
  /// The original body.
  package let bytes: [UInt8]
  /// Nil selects the server's default model.
  package let model: String?
  package let isStreaming: Bool
  /// `stream_options.include_usage`.
  package let includesUsage: Bool
  /// `n`.
  package let choiceCount: Int
  /// `service_tier`, such as `flex`.
  package let serviceTier: String?
  package let reasoningEffort: String?
  /// `max_completion_tokens`, or `max_tokens` of older clients.
  package let maximumOutputTokens: Int?
  package let messages: JSONNode
  package let tools: JSONNode?

  /// Throws status 413 if the body is too large, and otherwise 400 with the field in `param`.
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

  /// The estimated prompt size, for providers that do not report usage.
  package var estimatedPromptTokens: Int {
    TokenEstimate.prompt(messages: messages, tools: tools)
  }

  /// The changes that the gateway makes before it forwards a request.
  package struct Changes: Sendable {
    /// The provider's name for the model.
    package var model: String?
    /// Overrides the requested service tier.
    package var serviceTier: String?
    /// Whether to request a stream's usage even if the client did not. A ``ChunkRewriter`` must
    /// then hide it from the client.
    package var requestsUsage: Bool

    package init(model: String? = nil, serviceTier: String? = nil, requestsUsage: Bool = true) {
      self.model = model
      self.serviceTier = serviceTier
      self.requestsUsage = requestsUsage
    }
  }

  /// Returns the body for the provider. Unchanged fields keep their original bytes.
  package func upstreamBody(_ changes: Changes) throws(APIError) -> [UInt8] {
    var edits = JSONObjectEdits(root)
    if let model = changes.model, model != self.model { edits.set("model", to: model) }
    if let tier = changes.serviceTier, tier != serviceTier { edits.set("service_tier", to: tier) }
    if changes.requestsUsage, isStreaming, !includesUsage {
      edits.set("stream_options", to: try streamOptionsWithUsage())
    }
    return try edits.applied(toBody: bytes)
  }

  private func streamOptionsWithUsage() throws(APIError) -> [UInt8] {
    guard let options = root.nonNullMember("stream_options") else {
      return Array(#"{"include_usage":true}"#.utf8)
    }
    var edits = JSONObjectEdits(options)
    edits.set("include_usage", to: "true".utf8)
    do { return try edits.applied() } catch { throw .invalidJSON(error) }
  }
}
