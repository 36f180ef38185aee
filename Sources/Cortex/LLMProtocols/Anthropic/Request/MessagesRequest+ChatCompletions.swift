import JSON

extension MessagesRequest {
  /// The same request for `/v1/chat/completions`.
  ///
  /// Streams always ask for their usage, which the translated stream must end with. What has no
  /// counterpart and only tunes a request (`top_k`, `cache_control`, `inference_geo`) is left out;
  /// what would make the model do less than was asked for without anybody noticing (tools that
  /// Anthropic's servers run, MCP servers, containers) is refused.
  ///
  /// - Parameter model: the provider's name for the model; nil for the client's.
  /// - Throws: status 400 with the path of the field in `param`.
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

  /// `output_config.effort` has the same names as OpenAI's; without it the budget for thinking
  /// becomes an effort by the thresholds that LiteLLM uses (its `constants.py` in 1.106,
  /// `DEFAULT_REASONING_EFFORT_LOW_THINKING_BUDGET` and so on). Anthropic takes 1024 at least.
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

  /// `output_config.format`, which was `output_format` while it was in beta.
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
    // OpenAI takes 64 characters; clients that send more put what identifies the user first.
    if let user = try body.field("metadata")?.object().field("user_id")?.string(), !user.isEmpty {
      writer.field("user", String(user.prefix(64)))
    }
  }
}
