package import JSON

/// A request to Anthropic's `/v1/messages`, validated as far as translation requires
/// (https://platform.claude.com/docs/en/api/messages).
package struct MessagesRequest: Sendable {
  package let root: JSONNode
  package let model: String
  package let isStreaming: Bool
  /// `max_tokens`, which this API requires.
  package let maximumOutputTokens: Int
  package let stopSequences: [String]
  /// Whether the response may include thinking blocks.
  package let showsThinking: Bool

  private let limits: RequestLimits

  /// Throws status 413 if the body is too large, and otherwise 400 with the field in `param`.
  package init(
    parsing bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    self.limits = limits
    root = try RequestBody(parsing: bytes, limits: limits).root
    let body = RequestField(node: root, path: "")
    model = try body.required("model").string()
    maximumOutputTokens = try body.required("max_tokens").integer(atLeast: 1)
    isStreaming = try body.field("stream")?.bool() ?? false
    var stopSequences: [String] = []
    for sequence in try body.field("stop_sequences")?.elements(atMost: 8192) ?? [] {
      stopSequences.append(try sequence.string())
    }
    self.stopSequences = stopSequences
    showsThinking = try Self.showsThinking(body.field("thinking"))
  }

  /// The estimated prompt size, for providers that do not report usage.
  package var estimatedPromptTokens: Int { Self.estimatedTokens(of: root) }

  /// Returns the response body for `/v1/messages/count_tokens`. The count is an estimate, because
  /// chat completions providers have no such endpoint. `max_tokens` is not required.
  ///
  /// - Throws: Status 413 if the body is too large, or 400 if it is invalid.
  package static func countTokens(
    _ bytes: [UInt8], limits: RequestLimits = RequestLimits()
  ) throws(APIError) -> [UInt8] {
    let root = try RequestBody(parsing: bytes, limits: limits).root
    _ = try RequestField(node: root, path: "").required("messages")
      .elements(atMost: limits.messages)
    var writer = JSONWriter()
    writer.object { $0.field("input_tokens", estimatedTokens(of: root)) }
    return writer.bytes
  }

  private static func estimatedTokens(of root: JSONNode) -> Int {
    let system = root.member("system")
    let texts = system?.elements.reduce(0) { $0 + ($1.member("text")?.rawContents.count ?? 0) }
    return TokenEstimate.prompt(messages: root.member("messages"), tools: root.member("tools"))
      + TokenEstimate.tokens(utf8Bytes: (system?.rawContents.count ?? 0) + (texts ?? 0))
  }

  /// Returns what is needed to translate the response. `id` becomes the message's ID.
  package func responseContext(id: String) -> MessagesResponse.Context {
    MessagesResponse.Context(
      id: id, model: model, showsThinking: showsThinking, stopSequences: stopSequences,
      estimatedPromptTokens: estimatedPromptTokens,
      toolNames: ToolNames(tools: root.member("tools")))
  }

  private static func showsThinking(_ thinking: RequestField?) throws(APIError) -> Bool {
    guard let thinking = try thinking?.object() else { return false }
    let type = try thinking.required("type").string()
    let display = try thinking.field("display")?.string()
    return type != "disabled" && display != "omitted"
  }

  private var body: RequestField { RequestField(node: root, path: "") }

  // MARK: Translation

  /// Translates the request to a body for `/v1/chat/completions`.
  ///
  /// Streams always request usage, which the translated stream must end with. Tuning fields without
  /// an equivalent (`top_k`, `cache_control`, `inference_geo`) are dropped. Features whose absence
  /// would silently change the result (server tools, MCP servers, containers) are rejected.
  ///
  /// - Parameter model: The provider's name for the model. Nil keeps the client's.
  /// - Throws: Status 400 with the path of the field in `param`.
  package func chatCompletionsBody(model: String? = nil) throws(APIError) -> [UInt8] {
    for name in ["mcp_servers", "container"] {
      if let field = try body.field(name), !(field.node.isArray && field.node.elements.isEmpty) {
        throw field.unsupported("this field")
      }
    }
    var writer = JSONWriter(reserving: root.rawBytes.count + 256)
    writer.beginObject()
    writer.field("model", model ?? self.model)
    writer.key("messages")
    var conversation = ConversationTranslator(writer: writer, limits: limits)
    try conversation.translate(body)
    writer = conversation.writer
    writer.field("max_completion_tokens", maximumOutputTokens)
    try writeSampling(to: &writer)
    if isStreaming {
      writer.field("stream", true)
      writer.object("stream_options") { $0.field("include_usage", true) }
    }
    try ToolTranslator(limits: limits).translate(body, to: &writer)
    try writeReasoning(to: &writer)
    try writeResponseFormat(to: &writer)
    try writeAccounting(to: &writer)
    writer.endObject()
    return writer.bytes
  }

  private func writeSampling(to writer: inout JSONWriter) throws(APIError) {
    if !stopSequences.isEmpty {
      writer.array("stop") { list in
        for sequence in stopSequences { list.string(sequence) }
      }
    }
    for name in ["temperature", "top_p"] {
      guard let number = try body.field(name)?.number() else { continue }
      writer.key(name)
      writer.raw(number.utf8)
    }
  }

  /// `output_config.effort` uses the same values as OpenAI. Without it, the thinking budget maps to
  /// an effort by LiteLLM's thresholds (`DEFAULT_REASONING_EFFORT_LOW_THINKING_BUDGET` and so on,
  /// in `constants.py` of 1.106). Anthropic's minimum budget is 1024.
  private func writeReasoning(to writer: inout JSONWriter) throws(APIError) {
    if let effort = try body.field("output_config")?.object().field("effort")?.string() {
      writer.field("reasoning_effort", effort)
      return
    }
    guard let thinking = try body.field("thinking"),
      try thinking.required("type").string() == "enabled"
    else { return }
    let effort =
      switch try thinking.required("budget_tokens").integer(atLeast: 0) {
      case 4096...: "high"
      case 2048...: "medium"
      case 1024...: "low"
      default: "minimal"
      }
    writer.field("reasoning_effort", effort)
  }

  /// Translates `output_config.format`, or its beta name `output_format`.
  private func writeResponseFormat(to writer: inout JSONWriter) throws(APIError) {
    let current = try body.field("output_config")?.object().field("format")
    let older = try body.field("output_format")
    guard let format = try (current ?? older)?.object() else { return }
    guard try format.required("type").string() == "json_schema" else {
      throw format.unsupported("this format")
    }
    let schema = try format.required("schema").object()
    writer.object("response_format") { response in
      response.field("type", "json_schema")
      response.object("json_schema") { object in
        object.field("name", "output")
        object.key("schema")
        object.raw(schema.node.rawBytes)
        object.field("strict", true)
      }
    }
  }

  private func writeAccounting(to writer: inout JSONWriter) throws(APIError) {
    if try body.field("service_tier")?.string() == "standard_only" {
      writer.field("service_tier", "default")
    }
    // OpenAI allows 64 characters. Clients that send more put the user's identity first.
    if let user = try body.field("metadata")?.object().field("user_id")?.string(), !user.isEmpty {
      writer.field("user", String(user.prefix(64)))
    }
  }
}
