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

  /// What the gateway changes in a request on its way to the provider.
  package struct Changes: Sendable {
    /// The provider's name for the model.
    package var model: String?
    /// In place of a tier that is not to be used now.
    package var serviceTier: String?
    /// Whether a stream is to end with its usage, also if the client did not ask for it. The chunks
    /// must then go through a ``ChunkRewriter`` that hides it.
    package var asksForUsage: Bool

    package init(model: String? = nil, serviceTier: String? = nil, asksForUsage: Bool = true) {
      self.model = model
      self.serviceTier = serviceTier
      self.asksForUsage = asksForUsage
    }
  }

  /// The body for the provider: the very bytes of the client where nothing has to change.
  package func upstreamBody(_ changes: Changes) throws(APIError) -> [UInt8] {
    var edits = JSONObjectEdits(root)
    if let model = changes.model, model != self.model { edits.set("model", to: model) }
    if let tier = changes.serviceTier, tier != serviceTier { edits.set("service_tier", to: tier) }
    if changes.asksForUsage, isStreaming, !includesUsage {
      edits.set("stream_options", to: try streamOptionsWithUsage())
    }
    return try edits.applied(toBody: bytes)
  }

  private func streamOptionsWithUsage() throws(APIError) -> [UInt8] {
    guard let options = root.present("stream_options") else {
      return Array(#"{"include_usage":true}"#.utf8)
    }
    var edits = JSONObjectEdits(options)
    edits.set("include_usage", to: "true".utf8)
    do { return try edits.applied() } catch { throw .invalidJSON(error) }
  }
}
