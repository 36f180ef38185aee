import Core
import JSON

/// Decodes a client's Messages request.
struct MessagesRequestDecoder {
  private static let translatedFields: Set<String> = [
    "model", "messages", "system", "max_tokens", "tools", "tool_choice", "temperature", "top_p",
    "top_k", "stop_sequences", "stream", "thinking", "output_config", "output_format", "metadata",
    "service_tier", "mcp_servers",
  ]

  /// Claude Code starts its system prompt with a line for Anthropic's accounting. It varies between
  /// conversations, so it would defeat the prompt cache of any other provider.
  private static let billingHeader = "x-anthropic-billing-header:"

  let body: RequestField
  let limits: RequestLimits

  func decode() throws(APIError) -> ModelRequest {
    for name in ["mcp_servers", "container"] {
      if let field = try body.field(name), try field.value() != [] {
        throw field.unsupported("this field")
      }
    }
    var request = ModelRequest(api: .messages)
    request.ignoredFields = body.names(otherThan: Self.translatedFields)
    request.messages = try conversation()
    try decodeTools(into: &request)
    try decodeReasoning(into: &request)
    request.maximumOutputTokens = try body.required("max_tokens").integer(atLeast: 1)
    try request.decodeCommonFields(of: body)
    request.stopSequences = try body.field("stop_sequences")?.strings() ?? []
    request.outputFormat = try outputFormat()
    request.user = try body.field("metadata")?.object().field("user_id")?.string()
    if try body.field("service_tier")?.string() == "standard_only" {
      request.serviceTier = "default"
    }
    return request
  }

  // MARK: Conversation

  private func conversation() throws(APIError) -> [ModelMessage] {
    var messages: [ModelMessage] = []
    if let system = try body.field("system") {
      messages.append(try systemParts(system), as: .system)
    }
    for message in try body.required("messages").elements(atMost: limits.messages) {
      let role = try message.object().required("role")
      let content = try message.required("content")
      switch try role.string() {
      case "user": messages.append(try userParts(content), as: .user)
      case "assistant": messages.append(try assistantParts(content), as: .assistant)
      case "system": messages.append(try systemParts(content), as: .system)
      default: throw role.typeMismatch("'user', 'assistant' or 'system'")
      }
    }
    return messages
  }

  private func parts(
    _ content: RequestField?,
    _ decode: (RequestField, String) throws(APIError) -> [ModelMessage.Part]
  ) throws(APIError) -> [ModelMessage.Part] {
    try content?.content(of: "blocks", atMost: limits.messages, decode) ?? []
  }

  private func systemParts(_ content: RequestField) throws(APIError) -> [ModelMessage.Part] {
    let parts = try parts(content) { block, _ throws(APIError) in
      throw block.typeMismatch("a text block")
    }
    return parts.flatMap { part -> [ModelMessage.Part] in
      guard let text = part.text, text.hasPrefix(Self.billingHeader) else { return [part] }
      return .text(JSONString(String(text.decoded.drop { !$0.isNewline }.drop(while: \.isNewline))))
    }
  }

  func userParts(_ content: RequestField) throws(APIError) -> [ModelMessage.Part] {
    try parts(content) { block, type throws(APIError) in
      guard type == "tool_result" else { return try contentParts(block, type: type) }
      return .toolResult(
        ToolCallID(carried: try block.required("tool_use_id").string()),
        content: try parts(block.field("content"), contentParts),
        isError: try block.field("is_error")?.bool() ?? false)
    }
  }

  private func assistantParts(_ content: RequestField) throws(APIError) -> [ModelMessage.Part] {
    try parts(content) { block, type throws(APIError) in
      switch type {
      case "tool_use":
        let input = try block.required("input").object().node
        return [
          .toolCall(
            id: ToolCallID(carried: try block.required("id").string()),
            name: ToolName(try block.required("name").string()).upstream,
            arguments: JSONString(json: input))
        ]
      case "thinking":
        let carried = try block.field("signature")?.string() ?? ""
        let signature = ReasoningSignature(carried: carried, native: .thinking)
        if let signature, signature.kind == .text, let text = Base64URL.decode(signature.value) {
          return [.reasoning(JSONString(String(decoding: text, as: UTF8.self)), nil)]
        }
        return [.reasoning(try block.required("thinking").text(), signature)]
      case "redacted_thinking":
        let carried = try block.required("data").string()
        return [.reasoning("", ReasoningSignature(carried: carried, native: .redacted))]
      // The text that follows an earlier search says what it found.
      case "server_tool_use", "web_search_tool_result", "tool_search_tool_result": return []
      default: throw block.unsupported("a block of type '\(type)'")
      }
    }
  }

  /// Decodes a block of a user message or a tool result.
  private func contentParts(
    _ block: RequestField, type: String
  ) throws(APIError) -> [ModelMessage.Part] {
    switch type {
    case "image": return [try attachment(.image(detail: nil), in: block)]
    case "document": return try document(block)
    case "search_result":
      let (title, source) = (try block.required("title"), try block.required("source"))
      return try [.text("\(title.string())\n\(source.string())")]
        + parts(block.required("content"), contentParts)
    // The result of a tool search. Deferred tools are sent like all others, so the name suffices.
    case "tool_reference":
      let name = ToolName(try block.required("tool_name").string()).upstream
      return [.text("The tool \(name) is available.")]
    default: throw block.unsupported("a block of type '\(type)'")
    }
  }

  private func document(_ block: RequestField) throws(APIError) -> [ModelMessage.Part] {
    let source = try block.required("source").object()
    let title = try block.field("title")?.string() ?? ""
    switch try source.required("type").string() {
    case "text":
      let text = try source.required("data").text()
      return .text(title.isEmpty ? text : [JSONString(title), text].joined(separator: "\n"))
    case "content":
      return try .text(JSONString(title)) + parts(source.required("content"), contentParts)
    default:
      let name = title.hasSuffix(".pdf") ? title : (title.isEmpty ? "document" : title) + ".pdf"
      return [try attachment(.document(filename: name), in: block)]
    }
  }

  private func attachment(
    _ kind: Attachment.Kind, in block: RequestField
  ) throws(APIError) -> ModelMessage.Part {
    let field = try block.required("source").object()
    let type = try field.required("type")
    let source: Attachment.Source =
      switch try type.string() {
      case "base64": try .base64(mediaType: mediaType(field), data: field.required("data").text())
      case "url": .url(try field.required("url").text())
      case "file": .fileID(try field.required("file_id").string())
      default: throw type.typeMismatch("'base64', 'url' or 'file'")
      }
    return .attachment(Attachment(kind: kind, source: source, field: block.path))
  }

  /// Validates the media type, so that it cannot inject anything into a `data:` URL.
  private func mediaType(_ source: RequestField) throws(APIError) -> String {
    let field = try source.required("media_type")
    let type = try field.string()
    let isPlain = type.utf8.allSatisfy { $0.isAlphanumeric(or: "/-+.") }
    guard isPlain, !type.isEmpty else { throw field.typeMismatch("a media type") }
    return type
  }

  // MARK: Options

  private func decodeTools(into request: inout ModelRequest) throws(APIError) {
    var searchName: String?
    for tool in try body.field("tools")?.elements(atMost: limits.tools) ?? [] {
      switch try tool.object().field("type")?.string() ?? "custom" {
      case "custom":
        request.tools.append(
          ModelRequest.Tool(
            clientName: ToolName(try tool.required("name").string()),
            description: try tool.field("description")?.text().copied,
            parameters: try tool.required("input_schema").object().value(),
            isStrict: try tool.field("strict")?.bool(), cacheMarker: try CacheMarker(of: tool)))
      case let type where type.hasPrefix("web_search_"):
        if let blocked = try tool.field("blocked_domains"), !(try blocked.strings().isEmpty) {
          throw blocked.unsupported("this field")
        }
        searchName = try tool.field("name")?.string()
        request.webSearch = .init(
          field: "\(tool.path).type",
          allowedDomains: try tool.field("allowed_domains")?.strings() ?? [], isRequired: false)
      // All tools are sent, so the model has nothing to search for.
      case let type where type.hasPrefix("tool_search_"): request.ignoredFields.append(tool.path)
      default: throw try tool.required("type").unsupported("an Anthropic-defined tool")
      }
    }
    if request.tools.isEmpty { request.webSearch?.isRequired = true }
    guard let choice = try body.field("tool_choice")?.object() else { return }
    let type = try choice.required("type")
    switch try type.string() {
    case "auto": request.toolChoice = .auto
    case "any": request.toolChoice = .required
    case "none": request.toolChoice = ModelRequest.ToolChoice.none
    case "tool":
      let name = try choice.required("name").string()
      if name == searchName { request.webSearch?.isRequired = true }
      request.toolChoice = name == searchName ? .required : .tool(ToolName(name).upstream)
    default: throw type.typeMismatch("'auto', 'any', 'tool' or 'none'")
    }
    if try choice.field("disable_parallel_tool_use")?.bool() == true {
      request.allowsParallelToolCalls = false
    }
  }

  /// `output_config.effort` has the same values as OpenAI's. Without it, the budget decides.
  private func decodeReasoning(into request: inout ModelRequest) throws(APIError) {
    request.effort = try body.field("output_config")?.object().field("effort")?.string()
    request.reasoningDisplay = .disabled
    guard let thinking = try body.field("thinking")?.object() else { return }
    let type = try thinking.required("type").string()
    guard type != "disabled" else { return }
    request.reasoningDisplay =
      try thinking.field("display")?.string() == "omitted" ? .omitted : .shown
    guard type == "enabled", request.effort == nil else { return }
    request.effort = ThinkingBudget.effort(
      forTokens: try thinking.required("budget_tokens").integer(atLeast: 0))
  }

  /// Decodes `output_config.format`, or its beta name `output_format`.
  private func outputFormat() throws(APIError) -> ModelRequest.OutputFormat? {
    let current = try body.field("output_config")?.object().field("format")
    let older = try body.field("output_format")
    guard let format = try (current ?? older)?.object() else { return nil }
    guard try format.required("type").string() == "json_schema" else {
      throw format.unsupported("this format")
    }
    return .jsonSchema(
      name: "output", schema: try format.required("schema").object().value(), isStrict: true)
  }
}
